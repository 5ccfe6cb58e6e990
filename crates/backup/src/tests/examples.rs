//! Tests each rejection and each retention rule on a small example. The generated histories show only that results are
//! never wrong, and these examples show that there are results.

use store::history::{HistoryId, TimelineId};

use crate::catalog::{Catalog, CorruptObjects};
use crate::heads;
use crate::listing;
use crate::log::Access;
use crate::names::{BackupKind, Record, Segment, Trust};
use crate::planner::{self, Plan};
use crate::reports::Detail;
use crate::retention::Retention;
use crate::target::{AnyId, Selector, Target};
use crate::tests::model::{DAY_US, NAME, SECOND_US, World};

const KEEP_WEEK: Retention = Retention {
    last: None,
    days: Some(7),
};
const KEEP_ONE: Retention = Retention {
    last: Some(1),
    days: None,
};

fn plan(catalog: &Catalog, selector: Selector, target: &Target) -> Result<Plan, String> {
    planner::plan(catalog, selector, target, &Access::default()).map_err(|rejection| rejection.message)
}

#[track_caller]
fn assert_rejected(catalog: &Catalog, target: &Target, text: &str) {
    let message = plan(catalog, Selector::Only, target).unwrap_err();
    assert!(message.contains(text), "{message}");
}

fn restore_newest(world: &World) -> u64 {
    world.replay(&plan(&world.catalog(), Selector::Only, &Target::Newest).unwrap())
}

fn write_and_archive(world: &mut World, cluster: usize) {
    world.write(cluster);
    world.archive(cluster);
}

/// Writes, takes a backup a day later, and applies `retention`.
fn pass_a_day(world: &mut World, cluster: usize, retention: Retention) {
    write_and_archive(world, cluster);
    world.now_us += DAY_US;
    world.back_up(cluster, BackupKind::Scheduled, usize::MAX);
    world.expire(cluster, retention);
}

#[test]
fn targets_outside_the_stored_history_are_rejected_with_alternatives() {
    let mut world = World::new(1);
    let mut entries = Vec::new();
    for _ in 0..3 {
        write_and_archive(&mut world, 0);
        entries.push(world.clusters[0].last());
    }
    world.now_us += DAY_US;
    let catalog = world.catalog();
    let after_us = entries[2].clock_us + SECOND_US;
    assert_rejected(&catalog, &Target::Time(1), "before the start");
    assert_rejected(
        &catalog,
        &Target::Time(after_us),
        "after the last known position; restorable: entries 0 to 5",
    );
    assert_rejected(&catalog, &Target::Time(world.now_us + DAY_US), "in the future");
    assert_rejected(&catalog, &Target::parse("6").unwrap(), "after the last known position");
    // A running cluster knows that it has been idle.
    let idle = plan(&world.catalog_of(0), Selector::Own, &Target::Time(after_us)).unwrap();
    assert_eq!(world.replay(&idle), entries[2].content);

    world
        .objects
        .retain(|path, stored| !path.contains("/log/") || stored[0].id != entries[1].id);
    let catalog = world.catalog();
    assert_rejected(&catalog, &Target::Newest, "entry 5 is in a gap");
    assert_rejected(&catalog, &Target::Time(entries[0].clock_us + 1), "in a gap");
    let listing = listing::list(&catalog, &Access::default(), Detail::Verbose);
    assert!(
        listing
            .summary
            .iter()
            .any(|line| line.starts_with("  gap: 20") && line.ends_with("entries 4 to 5")),
        "{listing:#?}"
    );
}

#[test]
fn brief_listing_shows_only_times_and_each_selects_its_backup() {
    let mut world = World::new(15);
    write_and_archive(&mut world, 0);
    world.back_up(0, BackupKind::Requested, usize::MAX);
    let mut catalog = world.catalog();
    let mut backup = *catalog.backups.last().unwrap();
    for step_us in [5000, 1] {
        backup.taken_us += step_us;
        catalog.add_backup(backup);
    }
    let listing = listing::list(&catalog, &Access::default(), Detail::Brief);
    assert_eq!(
        listing.summary,
        [
            "restorable: 2027-01-15T08:00:02.000000Z to 2027-01-15T08:00:10.005006Z",
            "backup: 2027-01-15T08:00:08Z  100 B  extra, empty",
            "backup: 2027-01-15T08:00:10.000Z  100 B  requested",
            "backup: 2027-01-15T08:00:10.005005Z  100 B  requested",
            "backup: 2027-01-15T08:00:10.005006Z  100 B  requested",
            "on an empty cluster, a restore would choose the state at 2027-01-15T08:00:06.000003Z",
        ]
    );
    for listed in listing.backups {
        assert_eq!(catalog.find_backup(&listed.label).unwrap().file_name(NAME), listed.name);
    }
    assert_rejected(
        &catalog,
        &Target::Backup("2027-01-15T08:00:10Z".to_owned()),
        "several backups",
    );
}

#[test]
fn empty_database_is_listed_first_even_if_it_was_stored_last() {
    let mut world = World::new(13);
    write_and_archive(&mut world, 0);
    world.back_up(0, BackupKind::Requested, usize::MAX);
    let mut catalog = world.catalog();
    let mut empty = catalog.backups.pop_first().unwrap();
    empty.taken_us = world.now_us + SECOND_US;
    catalog.add_backup(empty);
    let backups = listing::list(&catalog, &Access::default(), Detail::Verbose).backups;
    assert_eq!(
        Vec::from_iter(backups.iter().map(|it| it.kind.as_str())),
        ["extra", "requested"]
    );
}

#[test]
fn unknown_formats_and_objects_without_a_timeline_are_rejected() {
    let mut world = World::new(2);
    write_and_archive(&mut world, 0);
    world.elect(0);
    write_and_archive(&mut world, 0);
    let record = format!("/timelines/{}", world.clusters[0].timeline());
    let path = world
        .objects
        .keys()
        .find(|path| path.contains(&record))
        .unwrap()
        .clone();
    world.objects.remove(&path);
    assert_rejected(&world.catalog(), &Target::Newest, "without a timeline");
    world.objects.insert(path.replace("-v1-", "-v2-"), Vec::new());
    assert_rejected(&world.catalog(), &Target::Newest, "unknown format");
}

#[test]
fn suspect_backups_and_other_keys_are_used_only_if_allowed() {
    let mut world = World::new(3);
    world.store_corrupt_backup(0);
    let catalog = world.catalog();
    assert_rejected(&catalog, &Target::Newest, "add --force");
    let plan_with = |keys| {
        planner::plan(
            &catalog,
            Selector::Only,
            &Target::Newest,
            &Access {
                keys,
                accepts_suspect: true,
            },
        )
    };
    assert_eq!(plan_with(None).unwrap().backup.trust, Trust::Suspect);
    assert!(
        plan_with(Some(vec![7]))
            .unwrap_err()
            .message
            .contains("needs another key")
    );
}

#[test]
fn restore_is_the_newest_state_and_makes_indexes_ambiguous() {
    let mut world = World::new(4);
    write_and_archive(&mut world, 0);
    let target = world.clusters[0].last();
    write_and_archive(&mut world, 0);
    let id = heads::list_histories(&world.catalog())[0].id;
    let restore = plan(&world.catalog(), Selector::Only, &target.to_target()).unwrap();
    world.install(0, &restore, false);
    world.store_records(0);
    assert_eq!(restore_newest(&world), target.content);
    write_and_archive(&mut world, 0);
    assert_eq!(restore_newest(&world), world.clusters[0].last().content);
    assert_eq!(heads::list_histories(&world.catalog())[0].id, id);
    assert_rejected(
        &world.catalog(),
        &Target::parse("3").unwrap(),
        &format!("specify {:016x}:3 or", target.cluster),
    );
}

#[test]
fn history_ids_survive_elections_and_a_retired_history_that_grows_is_a_head_again() {
    let mut world = World::new(5);
    write_and_archive(&mut world, 0);
    world.clone_cluster(0);
    let list_ids = |world: &World| {
        let mut ids = Vec::from_iter(heads::list_histories(&world.catalog()).iter().map(|end| end.id));
        ids.sort_unstable();
        ids
    };
    (0..2).for_each(|cluster| write_and_archive(&mut world, cluster));
    let ids = list_ids(&world);
    for cluster in 0..2 {
        world.elect(cluster);
        write_and_archive(&mut world, cluster);
    }
    assert_eq!((ids.len(), &ids), (2, &list_ids(&world)));
    let clone = heads::list_histories(&world.catalog_of(1))
        .into_iter()
        .find(|end| end.is_own)
        .unwrap();
    world.retire(&clone);
    assert_eq!(restore_newest(&world), world.clusters[0].last().content);
    write_and_archive(&mut world, 1);
    assert_rejected(&world.catalog(), &Target::Newest, "several histories");
}

#[test]
fn id_from_before_a_branch_never_selects_the_abandoned_branch() {
    let mut world = World::new(12);
    let find_end = |world: &World, cluster| {
        let ends = heads::list_histories(&world.catalog_of(cluster));
        ends.into_iter().find(|end| end.is_own).unwrap()
    };
    let restore = |world: &World, id: HistoryId| {
        plan(&world.catalog(), Selector::Named(AnyId(id.0)), &Target::Newest).map(|it| world.replay(&it))
    };
    write_and_archive(&mut world, 0);
    world.clone_cluster(0);
    (0..2).for_each(|cluster| write_and_archive(&mut world, cluster));
    let configured_id = find_end(&world, 1).id;
    // Cluster 2 continues cluster 1 from a volume that was rolled back, within the timeline of cluster 1.
    world.clone_cluster(1);
    (1..3).for_each(|cluster| write_and_archive(&mut world, cluster));
    let error = restore(&world, configured_id).unwrap_err();
    assert!(error.contains("several histories"), "{error}");
    let [abandoned, continued] = [1, 2].map(|cluster| world.clusters[cluster].last().content);
    let branch = find_end(&world, 1);
    assert_eq!(restore(&world, branch.id), Ok(abandoned));

    let mut kept_continuation = world.clone();
    kept_continuation.retire(&branch);
    assert_eq!(restore(&kept_continuation, configured_id), Ok(continued));
    // The ID of the branch stays valid after the branch has become the only head.
    for cluster in [0, 2] {
        world.retire(&find_end(&world, cluster));
    }
    assert_ne!(find_end(&world, 1).id, branch.id);
    assert_eq!(restore(&world, branch.id), Ok(abandoned));
}

#[test]
fn history_of_a_live_cluster_is_a_head_even_if_a_copy_has_continued_it() {
    let mut world = World::new(16);
    write_and_archive(&mut world, 0);
    world.clone_cluster(0);
    write_and_archive(&mut world, 1);
    let catalog = world.catalog_of(0);
    assert_rejected(&catalog, &Target::Newest, "several histories");
    for history in heads::list_live_histories(&catalog) {
        let restore = plan(&catalog, Selector::Named(AnyId(history.id.0)), &Target::Newest).unwrap();
        let cluster = if history.is_own { 0 } else { 1 };
        assert_eq!(world.replay(&restore), world.clusters[cluster].last().content);
    }
}

#[test]
fn lost_record_does_not_revive_an_earlier_state_of_a_retired_history() {
    let mut world = World::new(10);
    write_and_archive(&mut world, 0);
    world.elect(0);
    let link = world.clusters[0].timeline();
    world.elect(0);
    write_and_archive(&mut world, 0);
    world.retire(&heads::list_histories(&world.catalog())[0]);
    let record = format!("/timelines/{link}-v1-election");
    world.objects.retain(|path, _| !path.contains(&record));
    assert_rejected(&world.catalog(), &Target::Newest, "only retired histories");
}

#[test]
fn backup_after_the_branch_point_does_not_revive_a_retired_clone() {
    let mut world = World::new(11);
    world.back_up(0, BackupKind::Scheduled, usize::MAX);
    world.write(0);
    world.clone_cluster(0);
    world.store_records(1);
    world.retire(&heads::list_histories(&world.catalog())[0]);
    world.write(0);
    world.back_up(0, BackupKind::Scheduled, usize::MAX);
    assert_eq!(restore_newest(&world), world.clusters[0].last().content);
}

#[test]
fn interrupted_upload_is_no_head_but_a_foreign_file_is() {
    let mut world = World::new(6);
    world.is_timestamped = true;
    world.back_up(0, BackupKind::Scheduled, usize::MAX);
    let content = world.clusters[0].last().content;
    world.write(0);
    world.back_up(0, BackupKind::Scheduled, 2);
    assert_eq!(restore_newest(&world), content);
    world.objects.insert(format!("20200101000000_{NAME}"), Vec::new());
    assert_rejected(&world.catalog(), &Target::Newest, "files without a manifest");
    pass_a_day(&mut world, 0, KEEP_ONE);
    let files = world.objects.keys().filter(|path| path.ends_with("_db.gz"));
    assert_eq!(files.count(), 2, "{:#?}", world.objects.keys());
    assert!(
        !world
            .catalog()
            .records
            .values()
            .any(|record| matches!(record, Record::Claim { .. }))
    );
}

#[test]
fn backup_stays_for_keep_days_after_the_next_one_even_after_an_idle_week() {
    for idle_days in [6, 8, 4000] {
        let mut world = World::new(7);
        world.is_continuous = false;
        pass_a_day(&mut world, 0, KEEP_WEEK);
        let good = world.clusters[0].last().to_target();
        world.now_us += idle_days * DAY_US;
        for day in 0..=7 {
            pass_a_day(&mut world, 0, KEEP_WEEK);
            assert_eq!(
                plan(&world.catalog(), Selector::Only, &good).is_ok(),
                day < 7,
                "day {day}"
            );
        }
    }
}

#[test]
fn ancestors_and_retired_histories_expire_after_a_week() {
    let mut world = World::new(8);
    pass_a_day(&mut world, 0, KEEP_ONE);
    let ancestor = world.clusters[0].last().to_target();
    let restore = plan(&world.catalog(), Selector::Only, &Target::Newest).unwrap();
    world.install(0, &restore, false);
    world.found();
    write_and_archive(&mut world, 1);
    let other = heads::list_histories(&world.catalog_of(1))
        .into_iter()
        .find(|end| end.is_own)
        .unwrap();
    world.retire(&other);
    for day in 1..=8 {
        pass_a_day(&mut world, 0, KEEP_ONE);
        let catalog = world.catalog();
        assert_eq!(plan(&catalog, Selector::Only, &ancestor).is_ok(), day < 8, "day {day}");
        assert_eq!(
            plan(&catalog, Selector::Named(AnyId(other.id.0)), &Target::Newest).is_ok(),
            day < 8,
            "day {day}"
        );
    }
    assert_eq!(heads::list_histories(&world.catalog()).len(), 1);
}

#[test]
fn grace_period_survives_a_clock_jump_and_then_ends() {
    let mut world = World::new(14);
    pass_a_day(&mut world, 0, KEEP_ONE);
    let ancestor = world.clusters[0].last().to_target();
    let restore = plan(&world.catalog(), Selector::Only, &Target::Newest).unwrap();
    world.install(0, &restore, false);
    world.now_us += 400 * DAY_US;
    for day in 1..=12 {
        pass_a_day(&mut world, 0, KEEP_ONE);
        let is_restorable = plan(&world.catalog(), Selector::Only, &ancestor).is_ok();
        assert_eq!(is_restorable, day < 8, "day {day}");
    }
    assert_eq!(world.catalog().backups.len(), 1);
}

#[test]
fn last_backup_of_the_previous_process_is_kept_for_the_grace_period() {
    let mut world = World::new(9);
    write_and_archive(&mut world, 0);
    pass_a_day(&mut world, 0, KEEP_ONE);
    let previous = *world.catalog().backups.last().unwrap();
    world.elect(0);
    for day in 1..=12 {
        pass_a_day(&mut world, 0, KEEP_ONE);
        assert_eq!(world.catalog().backups.contains(&previous), day < 8, "day {day}");
    }
}

/// Invariant 8.
#[test]
fn catalog_does_not_grow_with_past_elections() {
    let mut world = World::new(9);
    let mut counts = Vec::new();
    for _ in 0..2 {
        for _ in 0..20 {
            world.elect(0);
            write_and_archive(&mut world, 0);
        }
        pass_a_day(&mut world, 0, KEEP_ONE);
        counts.push(world.objects.len());
    }
    assert!(counts[0] == counts[1] && counts[0] <= 10, "{counts:?}");
    assert_eq!(restore_newest(&world), world.clusters[0].last().content);
}

/// Invariant 8.
#[test]
fn catalog_of_an_uncompacted_log_stays_small() {
    let mut catalog = Catalog::default();
    let count = test_size::choose(30_000, 600_000);
    for index in 1..=count {
        let segment = Segment {
            first: index,
            last: index,
            timeline: TimelineId(1),
            key: 0,
            entry_bytes: 0,
            start_us: 0,
            end_us: 0,
            hash: 0,
        };
        catalog.add_log_object(&segment.name(), 1, &CorruptObjects::new());
        assert!(catalog.runs.len() < 10_000);
    }
    catalog.merge_runs();
    assert_eq!(catalog.runs.len() as u64, count / 10_000);
}

#[test]
fn lost_record_in_the_middle_does_not_shorten_a_named_history() {
    let mut world = World::new(1);
    write_and_archive(&mut world, 0);
    world.clone_cluster(0);
    write_and_archive(&mut world, 1);
    let mut timelines = Vec::new();
    for _ in 0..3 {
        world.elect(0);
        write_and_archive(&mut world, 0);
        timelines.push(world.clusters[0].timeline());
    }
    let heads = heads::list_heads(&world.catalog());
    let head = heads.iter().find(|head| head.end.timeline == timelines[2]).unwrap();
    let selector = Selector::Named(AnyId(head.id.0));
    let intact = plan(&world.catalog(), selector, &Target::Newest).unwrap();
    assert_eq!(world.replay(&intact), world.clusters[0].last().content);

    // First only the record is missing, and then the timeline has no objects either.
    for lost in [format!("/timelines/{}", timelines[1]), format!("-{}-v1-", timelines[1])] {
        let count = world.objects.len();
        world.objects.retain(|path, _| !path.contains(&lost));
        assert!(world.objects.len() < count, "{lost}");
        let message = plan(&world.catalog(), selector, &Target::Newest).unwrap_err();
        assert!(message.contains("has lost a timeline record"), "{message}");
    }
}

#[test]
fn lost_record_of_a_restore_does_not_select_the_history_that_it_has_retired() {
    let mut world = World::new(1);
    write_and_archive(&mut world, 0);
    world.clone_cluster(0);
    write_and_archive(&mut world, 1);
    world.elect(0);
    write_and_archive(&mut world, 0);
    let retired = world.clusters[0].timeline();
    let selector = Selector::Named(AnyId(retired.0));
    let restored = plan(&world.catalog(), selector, &Target::Newest).unwrap();
    world.retire(&restored.history);
    world.install(0, &restored, false);
    let record = format!("/timelines/{}", world.clusters[0].timeline());
    world.elect(0);
    world.write(0);
    world.back_up(0, BackupKind::Scheduled, usize::MAX);
    let intact = plan(&world.catalog(), selector, &Target::Newest).unwrap();
    assert_eq!(world.replay(&intact), world.clusters[0].last().content);

    world.objects.retain(|path, _| !path.contains(&record));
    let message = plan(&world.catalog(), selector, &Target::Newest).unwrap_err();
    assert!(message.contains("has lost a timeline record"), "{message}");
}
