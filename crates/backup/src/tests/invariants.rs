//! Checks invariants 1 to 6 and 9 of docs/internals/backups.md on generated histories. Invariants 7 and 8 are about the
//! scheduler, and are tested there.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::time::Duration;

use mutation::Mutation;
use store::history::Point;

use crate::catalog::{Catalog, CorruptObjects};
use crate::heads::{self, History, list_heads};
use crate::listing;
use crate::log::Access;
use crate::names::{BackupKind, Trust};
use crate::planner::{self, Goal, Planner};
use crate::reports::Detail;
use crate::retention::Retention;
use crate::target::{AnyId, Selector, Target};
use crate::tests::model::{DAY_US, Entry, NAME, SECOND_US, World};

/// The environment variable that makes a test run with a planted bug.
const MUTATION_VARIABLE: &str = "QUORLITE_BACKUP_MUTATION";

/// The environment variable that selects the histories: one seed such as `387`, or a range such as `0..10000`.
const SEEDS_VARIABLE: &str = "QUORLITE_BACKUP_SEED";

/// Histories that have revealed a bug. In 7986, a clock is set back after a backup.
const REGRESSION_SEEDS: [u64; 1] = [7986];

/// The number of histories from which on a property must have found cases to exercise.
const REPRESENTATIVE_SEEDS_MIN: usize = 100;

/// The planted bugs, each with the test that must detect it.
const MUTATIONS: [(Mutation, &str); 2] = [
    (
        Mutation::IgnoreBranchPoint,
        "default_restore_contains_every_stored_write_or_is_rejected",
    ),
    (
        Mutation::ExpireSharedBackups,
        "retention_keeps_what_any_head_needs_wherever_it_crashes",
    ),
];

/// Prints the seed and the generated objects if a check panics.
struct SeedGuard(u64);

impl Drop for SeedGuard {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let paths = Vec::from_iter(World::generate(self.0).objects.into_keys());
            eprintln!("the check failed for seed {}, which generates {paths:#?}", self.0);
        }
    }
}

fn select_seeds() -> Vec<u64> {
    let Ok(text) = std::env::var(SEEDS_VARIABLE) else {
        return (0..test_size::choose(200, 1500)).chain(REGRESSION_SEEDS).collect();
    };
    let parse = |seed: &str| -> u64 {
        seed.parse()
            .expect("the variable is a seed, or a range such as 0..10000")
    };
    match text.split_once("..") {
        Some((first, end)) => (parse(first)..parse(end)).collect(),
        None => vec![parse(&text)],
    }
}

/// Runs `check` on generated locations. `check` returns how many cases it has exercised, so that a generator that no
/// longer produces them cannot pass.
fn check_histories(mut check: impl FnMut(World) -> usize) {
    let requested = std::env::var(MUTATION_VARIABLE).unwrap_or_default();
    if let Some((mutation, _)) = MUTATIONS
        .iter()
        .find(|(mutation, _)| format!("{mutation:?}") == requested)
    {
        mutation::activate(*mutation);
    }
    let run = |seed| {
        let world = World::generate(seed);
        let _guard = SeedGuard(seed);
        check(world)
    };
    let cases = Vec::from_iter(select_seeds().into_iter().map(run));
    let total: usize = cases.iter().sum();
    assert!(!cases.is_empty(), "{SEEDS_VARIABLE} selects no history");
    assert!(
        cases.len() < REPRESENTATIVE_SEEDS_MIN || total >= cases.len() / 4,
        "only {total} cases"
    );
}

/// Returns the newest state, each index and a time after each write, with the content that they restore, if any.
fn restore_all(world: &World, catalog: &Catalog, history: History, entries: &[Entry]) -> Vec<(Target, Option<u64>)> {
    let planner = Planner::new(catalog, history, Access::default());
    let writes = entries.iter().filter(|entry| entry.is_write);
    let times = writes.flat_map(|entry| [entry.clock_us, entry.clock_us + SECOND_US].map(Target::Time));
    let targets = [Target::Newest]
        .into_iter()
        .chain(entries.iter().map(|entry| entry.to_target()))
        .chain(times);
    let restore = |target| {
        let content = planner.plan_target(&target).ok().map(|plan| world.replay(&plan));
        (target, content)
    };
    targets.map(restore).collect()
}

/// Returns whether the database had `content` while its leader's clock showed `time_us`.
fn was_current(entries: &[Entry], content: u64, time_us: i64) -> bool {
    let writes = Vec::from_iter(entries.iter().filter(|entry| entry.is_write || entry.index == 0));
    writes.iter().enumerate().any(|(number, write)| {
        let next_us = writes
            .get(number + 1)
            .map(|next| next.clock_us)
            .filter(|next_us| *next_us >= write.clock_us);
        write.content == content && (write.clock_us..next_us.unwrap_or(i64::MAX)).contains(&time_us)
    })
}

/// Invariant 1.
#[test]
fn restore_gives_exactly_the_target_or_is_rejected() {
    check_histories(|world| {
        let catalog = world.catalog();
        let mut cases = 0;
        for history in heads::list_histories(&catalog) {
            let entries = world.list_entries(history.end);
            for (target, content) in restore_all(&world, &catalog, history, &entries) {
                let Some(content) = content else { continue };
                let is_right = match target {
                    Target::Time(time_us) => was_current(&entries, content, time_us),
                    Target::Newest => continue,
                    _ => entries
                        .iter()
                        .any(|entry| entry.to_target() == target && entry.content == content),
                };
                assert!(is_right, "{target:?} gave {content} in {entries:#?}");
                cases += 1;
            }
        }
        cases
    });
}

/// Invariant 1, for a restore without arguments.
#[test]
fn default_restore_contains_every_stored_write_or_is_rejected() {
    check_histories(|world| {
        let catalog = world.catalog();
        let Ok(plan) = planner::plan(&catalog, Selector::Only, &Target::Newest, &Access::default()) else {
            return 0;
        };
        let Goal::State(state) = plan.goal else {
            panic!("{plan:?}")
        };
        let entries = world.list_entries(state);
        assert_eq!(world.replay(&plan), entries.last().unwrap().content);
        let retired = heads::list_histories(&catalog)
            .into_iter()
            .filter(|history| !history.is_head());
        let known = retired
            .flat_map(|history| world.list_entries(history.end))
            .chain(entries);
        let known = BTreeSet::from_iter(known.map(|entry| entry.id));
        let files = catalog
            .backups
            .iter()
            .map(|backup| &world.objects[&backup.file_path(NAME)]);
        let segments = world
            .objects
            .iter()
            .filter(|(path, _)| path.contains("/log/"))
            .map(|(_, entries)| entries);
        for entry in files.chain(segments).flatten().filter(|entry| entry.index > 0) {
            assert!(known.contains(&entry.id), "the restore lacks {entry:?}");
        }
        1
    });
}

/// Invariant 2.
#[test]
fn corrupt_or_removed_object_never_changes_a_result() {
    check_histories(|mut world| {
        let catalog = world.catalog();
        let histories = heads::list_histories(&catalog);
        if histories.is_empty() {
            return 0;
        }
        let history = histories[world.random.below(histories.len())];
        let heads = list_heads(&catalog);
        let entries = world.list_entries(history.end);
        let restore_default = |catalog: &Catalog| {
            let plan = planner::plan(catalog, Selector::Only, &Target::Newest, &Access::default());
            plan.ok().map(|plan| world.replay(&plan))
        };
        let default = restore_default(&catalog);
        let before = restore_all(&world, &catalog, history, &entries);
        let mut random = world.random.clone();
        for _ in 0..4 {
            let path = world.objects.keys().nth(random.below(world.objects.len())).unwrap();
            let is_removed = random.below(2) == 0;
            let corrupt = CorruptObjects::from_iter((!is_removed).then(|| path.clone()));
            let after = world.build_catalog(
                world.objects.keys().filter(|other| !is_removed || *other != path),
                &corrupt,
            );
            // The loss of the newest objects of a head looks like an earlier end.
            let find_newest = |catalog: &Catalog, history: History| {
                let planner = Planner::new(catalog, history, Access::default());
                planner.latest_log().ranges.last().map(|newest| newest.last)
            };
            let ends_earlier =
                |history: &History| is_removed && find_newest(&after, *history) < find_newest(&catalog, *history);
            // A head that has stored nothing since it branched off consists only of its records.
            let new_histories = heads::list_histories(&after);
            let has_vanished = |history: &History| {
                let is_record_of = |point: &Point| path.contains(&format!("/timelines/{}", point.timeline));
                let timelines = catalog.tree.path(history.end);
                new_histories
                    .iter()
                    .all(|other| other.end.timeline != history.end.timeline)
                    && (is_record_of(&history.end) || default.is_none() && timelines.ends().iter().any(is_record_of))
            };
            let was_newest = heads.iter().any(|head| ends_earlier(head) || has_vanished(head));
            let new_default = restore_default(&after);
            // Without its claim or manifest, a timestamped file looks like a backup of rqlite.
            let new_heads = list_heads(&after);
            let looks_foreign = heads.is_empty() && new_heads.iter().all(|it| after.is_foreign(it.end.timeline));
            // A retirement is the newest object of its history. Without it, that history's true end is a head again.
            let is_retirement_of = |history: &History| path.contains(&format!("{}-v1-retired", history.end.timeline));
            let was_retirement =
                heads.is_empty() && histories.iter().any(is_retirement_of) && new_heads.iter().all(is_retirement_of);
            assert!(
                was_newest || looks_foreign || was_retirement || new_default.is_none() || new_default == default,
                "{path} changed the default from {default:?} to {new_default:?}"
            );
            for ((target, old), (_, new)) in before.iter().zip(restore_all(&world, &after, history, &entries)) {
                let is_right = match (target, old, new) {
                    (_, _, None) => true,
                    (Target::Newest, ..) => new == *old || ends_earlier(&history),
                    // The time was ambiguous, and one of its meanings has vanished.
                    (Target::Time(time_us), None, Some(new)) => was_current(&entries, new, *time_us),
                    // The time occurred twice, and only the newest object showed that.
                    (Target::Time(time_us), Some(_), Some(new)) if world.has_wrong_clock && ends_earlier(&history) => {
                        let newest = (entries.last().unwrap().log, find_newest(&after, history));
                        let is_newest = |it: &Entry| (it.log, Some(it.index)) == newest && it.content == new;
                        entries.iter().any(is_newest) || was_current(&entries, new, *time_us)
                    }
                    _ => new == *old,
                };
                assert!(is_right, "{path} changed {target:?} from {old:?} to {new:?}");
            }
        }
        1
    });
}

/// Invariant 2.
#[test]
fn another_head_turns_the_default_restore_into_a_rejection() {
    check_histories(|mut world| {
        if !heads::list_histories(&world.catalog())
            .iter()
            .any(|history| history.is_head())
        {
            return 0;
        }
        world.found();
        world.back_up(world.clusters.len() - 1, BackupKind::Scheduled, usize::MAX);
        let rejection =
            planner::plan(&world.catalog(), Selector::Only, &Target::Newest, &Access::default()).unwrap_err();
        assert!(rejection.message.contains("several histories"), "{rejection}");
        1
    });
}

/// Invariant 3. A catalog has no modification times or metadata on which a plan could depend.
#[test]
fn plans_do_not_depend_on_the_order_of_the_listing() {
    check_histories(|mut world| {
        let mut random = world.random.clone();
        let mut paths = Vec::from_iter(world.objects.keys().cloned());
        paths.sort_by_cached_key(|_| random.next());
        world.random = random;
        let shuffled = world.build_catalog(paths.iter(), &CorruptObjects::new());
        let describe = |catalog: &Catalog| {
            let plans = heads::list_histories(catalog).into_iter().map(|history| {
                let planner = Planner::new(catalog, history, Access::default());
                (
                    history,
                    planner.plan_target(&Target::Newest),
                    planner.list_restorable_ranges(),
                )
            });
            Vec::from_iter(plans)
        };
        assert_eq!(describe(&shuffled), describe(&world.catalog()));
        1
    });
}

/// Invariant 4.
#[test]
fn target_is_listed_exactly_if_it_has_a_plan() {
    check_histories(|world| {
        let catalog = world.catalog();
        let histories = heads::list_histories(&catalog);
        for history in &histories {
            assert_eq!(
                heads::select(&catalog, &histories, Selector::Named(AnyId(history.id.0))),
                Ok(*history)
            );
            let planner = Planner::new(&catalog, *history, Access::default());
            let ranges = planner.list_restorable_ranges();
            for entry in world.list_entries(history.end) {
                let is_listed = ranges
                    .iter()
                    .any(|it| it.log == entry.log && (it.first..=it.last).contains(&entry.index));
                let printed = Target::parse(&planner.format_index(&planner.logs[entry.log], entry.index)).unwrap();
                assert_eq!(
                    planner.plan_target(&entry.to_target()).is_ok(),
                    is_listed,
                    "{entry:?} {ranges:?}"
                );
                assert!(!is_listed || planner.plan_target(&printed) == planner.plan_target(&entry.to_target()));
            }
        }
        histories.len()
    });
}

/// Returns the end of each head, with the result of each target.
fn restore_heads(world: &World) -> BTreeMap<Point, Vec<(Target, Option<u64>)>> {
    let catalog = world.catalog();
    let restore = |history: History| {
        (
            history.end,
            restore_all(world, &catalog, history, &world.list_entries(history.end)),
        )
    };
    list_heads(&catalog).into_iter().map(restore).collect()
}

/// Invariant 5.
#[test]
fn compaction_preserves_every_target_wherever_it_crashes() {
    check_histories(|mut world| {
        for _ in 0..3 {
            world.write(0);
            world.archive(0);
        }
        let before = restore_heads(&world);
        let objects = world.objects.len();
        let steps = world.random.below(4);
        world.compact(0, steps);
        let after = restore_heads(&world);
        assert!(after.keys().eq(before.keys()), "the compaction changed the heads");
        let catalog = world.catalog();
        let compacted = world.clusters[0].timeline();
        for (head, results) in after {
            // A segment in which another history branches off no longer shows when that happened.
            let branch = catalog.tree.path(head).end_of(compacted);
            let mut spans = catalog.runs.iter().map(|run| run.span);
            let is_cut = branch.is_some_and(|index| {
                spans.any(|span| span.timeline == compacted && (span.first..span.last).contains(&index))
            });
            for ((target, old), (_, new)) in before[&head].iter().zip(results) {
                let may_be_rejected = is_cut && matches!(target, Target::Time(_));
                assert!(
                    old.is_none() || new == *old || new.is_none() && may_be_rejected,
                    "{target:?}: {old:?} became {new:?}"
                );
            }
        }
        usize::from(world.objects.len() != objects)
    });
}

/// Invariants 5 and 6.
#[test]
fn retention_keeps_what_any_head_needs_wherever_it_crashes() {
    check_histories(|mut world| {
        let cluster = world.random.below(world.clusters.len());
        for _ in 0..=world.random.below(5) {
            world.now_us += DAY_US * world.random.below(4) as i64;
            world.write(cluster);
            world.back_up(cluster, BackupKind::Scheduled, usize::MAX);
        }
        let days = 1 + world.random.below(3) as u64;
        let retention = match world.random.below(2) {
            0 => Retention {
                last: Some(days),
                days: None,
            },
            _ => Retention {
                last: None,
                days: Some(days),
            },
        };
        let catalog = world.catalog_of(cluster);
        let lineage = world.clusters[cluster].lineage();
        let own = Point::from(lineage.head().unwrap());
        let oldest_retained = find_oldest_retained_entry(&world, &catalog, retention);
        let entries = world.list_entries(own);
        let is_retained = |target: &Target| {
            let mut retained = entries
                .iter()
                .filter(|entry| (entry.log, entry.index) >= oldest_retained);
            *target == Target::Newest || retained.any(|entry| entry.to_target() == *target)
        };
        let before = restore_heads(&world);
        let expired = retention.select_expired(&catalog, Duration::from_secs(3600), &lineage);
        let steps = expired.list_steps(&catalog);
        let listing = listing::list(&catalog, &Access::default(), Detail::Verbose).summary;
        for (number, step) in steps.iter().enumerate() {
            let mut is_complete = false;
            while !is_complete {
                is_complete = world.perform(&expired, step);
                let heads = list_heads(&world.catalog());
                assert!(
                    heads.iter().map(|history| &history.end).eq(before.keys()),
                    "{step:?} changed the heads\nbefore: {listing:#?}\nafter: {:#?}",
                    listing::list(&world.catalog(), &Access::default(), Detail::Verbose).summary
                );
            }
            // Deletions only remove options, so the last state and one earlier state stand for all of them.
            if number + 1 < steps.len() && number != steps.len() / 2 {
                continue;
            }
            for (head, results) in restore_heads(&world) {
                for ((target, old), (_, new)) in before[&head].iter().zip(results) {
                    let is_needed = old.is_some() && (head.timeline != own.timeline || is_retained(target));
                    assert!(
                        !is_needed || new == *old,
                        "{step:?} changed {target:?} of {head:x?} to {new:?}\nbefore: {listing:#?}\nafter: {:#?}",
                        listing::list(&world.catalog(), &Access::default(), Detail::Verbose).summary
                    );
                }
            }
        }
        usize::from(!expired.backups.is_empty())
    });
}

/// Returns the log and the index from which on `retention` promises to keep the states of the cluster's own history.
fn find_oldest_retained_entry(world: &World, catalog: &Catalog, retention: Retention) -> (usize, u64) {
    let planner = Planner::for_own_history(catalog, Access::default()).unwrap();
    let entries = world.list_entries(planner.history.end);
    if let Some(days) = retention.days {
        // With wrong clocks, only the true time could tell which states are recent.
        let since_us = if world.has_wrong_clock {
            i64::MAX
        } else {
            world.now_us - days as i64 * DAY_US
        };
        let current = entries.iter().rfind(|entry| entry.clock_us <= since_us);
        return current.map_or((0, 0), |entry| (entry.log, entry.index));
    }
    let logs = planner.logs.iter().enumerate();
    let backups = logs.flat_map(|(position, log)| log.backups.iter().map(move |backup| (position, *backup)));
    let regular =
        Vec::from_iter(backups.filter(|(_, backup)| backup.kind.is_regular() && backup.trust == Trust::Trusted));
    let oldest = regular.iter().rev().nth(retention.last.unwrap() as usize - 1);
    oldest.map_or((0, 0), |(position, backup)| (*position, backup.point.index))
}

/// Invariant 9.
#[test]
fn every_object_expires_however_often_the_cluster_is_restored() {
    check_histories(|mut world| {
        // An object that is dated 400 days ahead may stay for that long.
        if world.has_wrong_clock {
            return 0;
        }
        let ours = make_first_cluster_the_only_head(&mut world);
        let count = Some(1 + world.random.below(3) as u64);
        let retention = match world.random.below(2) {
            0 => Retention {
                last: count,
                days: None,
            },
            _ => Retention {
                last: None,
                days: count,
            },
        };
        let restore_interval = 1 + world.random.below(8);
        world.now_us += [0, 60 * DAY_US][world.random.below(2)];
        // Each round takes three days.
        for round in 1..=12 {
            if round % restore_interval == 0 {
                let plan =
                    planner::plan(&world.catalog(), Selector::Only, &Target::Newest, &Access::default()).unwrap();
                match world.random.below(4) {
                    0 => world.recover(0, 0),
                    1 => world.install(0, &plan, true),
                    _ => world.install(0, &plan, false),
                }
            }
            world.now_us += 3 * DAY_US;
            world.elect(0);
            world.write(0);
            world.archive(0);
            world.back_up(0, BackupKind::Scheduled, usize::MAX);
            world.expire(0, retention);
        }
        let left = Vec::from_iter(ours.iter().filter(|path| world.objects.contains_key(*path)));
        assert!(
            left.is_empty(),
            "{retention:?} with a restore every {restore_interval} rounds left {left:#?}"
        );
        1
    });
}

/// Retires all other histories, and returns the paths of the objects that the first cluster may eventually delete.
fn make_first_cluster_the_only_head(world: &mut World) -> Vec<String> {
    // A cluster that has stored no state cannot be retired, and its objects are not ours.
    for cluster in 0..world.clusters.len() {
        world.write(cluster);
        world.back_up(cluster, BackupKind::Scheduled, usize::MAX);
    }
    for head in list_heads(&world.catalog_of(0)) {
        if !head.is_own {
            world.retire(&head);
        }
    }
    // This upload is interrupted before its manifest.
    world.write(0);
    world.back_up(0, BackupKind::Scheduled, 1 + usize::from(world.is_timestamped));
    Vec::from_iter(world.objects.keys().cloned())
}

/// A mutation affects its whole process, so each runs in a new one.
#[test]
fn planted_bugs_in_head_selection_and_retention_are_caught() {
    for (mutation, test) in MUTATIONS {
        let output = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", &format!("tests::invariants::{test}")])
            .env(MUTATION_VARIABLE, format!("{mutation:?}"))
            .env_remove(SEEDS_VARIABLE)
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(
            !output.status.success() && text.contains("the check failed for seed"),
            "{mutation:?}: {text}"
        );
    }
}
