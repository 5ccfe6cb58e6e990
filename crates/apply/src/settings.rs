//! Applies the entries that change the cluster settings, which are stored in the replica's state.

use protocol::capture::CapturedTables;
use protocol::entry::{ClusterSettings, RaiseVersion, SettingsChange};
use protocol::history::{RestoreRecord, Timeline};
use protocol::request::WriteReply;
use protocol::time_zone::TimeZone;
use protocol::version::ClusterVersion;
use sqlite::{Error, ReplicaState, WriteTransaction};

use crate::entry::Entry;
use crate::lineage;
use crate::settings::encoding::encode_settings;

mod encoding;

/// Initializes the cluster settings, unless an earlier entry has done so.
pub(crate) fn initialize_settings(
    write: &mut WriteTransaction<'_>,
    settings: &ClusterSettings,
) -> Result<WriteReply, Error> {
    if !write.state().settings.is_empty() {
        return Ok(WriteReply::default());
    }
    let settings = ClusterSettings {
        time_zone: accept_time_zone(write.state(), settings.time_zone.as_ref()),
        captured_tables: settings
            .captured_tables
            .clone()
            .filter(|_| write.state().version >= ClusterVersion::V9),
        ..settings.clone()
    };
    store_settings(write, settings)
}

/// Stores the settings that the previous cluster version did not have. A new cluster gets them with its other settings.
pub(crate) fn adopt_leader_settings(
    write: &mut WriteTransaction<'_>,
    raise: &RaiseVersion,
) -> Result<WriteReply, Error> {
    match ClusterSettings::decode_stored(&write.state().settings) {
        Some(mut settings) if settings.time_zone.is_none() => {
            settings.time_zone = accept_time_zone(write.state(), raise.time_zone.as_ref());
            store_settings(write, settings)
        }
        Some(_) | None => Ok(WriteReply::default()),
    }
}

/// Returns the time zone to store for an entry that has `proposed` one. A node of 0.3.0 ignores the field, so every node
/// does under version 8 (invariant D11).
fn accept_time_zone(state: &ReplicaState, proposed: Option<&TimeZone>) -> Option<TimeZone> {
    if state.version >= ClusterVersion::V9 {
        proposed.cloned()
    } else {
        None
    }
}

/// Updates individual settings. The new values take effect from the next entry.
pub(crate) fn change_settings(
    write: &mut WriteTransaction<'_>,
    entry: &Entry,
    change: &SettingsChange,
) -> Result<WriteReply, Error> {
    let stored = ClusterSettings::decode_stored(&write.state().settings);
    // A reset of the change feed is the only change that is proposed before the settings have been initialized. It must
    // not initialize them.
    if stored.is_none() && (change.resets_change_feed || change.repaired_node.is_some()) {
        return Ok(WriteReply::default());
    }
    let mut settings = stored.unwrap_or_default();
    // The clock stays at 0 until the first write, which shows that the database is empty.
    if change.clock_us != 0 && write.state().clock_us != 0 {
        write.state_mut().advance_clock(change.clock_us);
    }
    settings.foreign_keys = change.foreign_keys.unwrap_or(settings.foreign_keys);
    if let Some(set) = &change.extensions {
        settings.extensions = set.extensions.clone();
    }
    settings.auto_backups_off = change.auto_backups.map_or(settings.auto_backups_off, |on| !on);
    if let Some(is_on) = change.captures_changes {
        // A node of 0.3.0 captures all tables, so every node does under version 8 (invariant D11).
        let has_selection = is_on && write.state().version >= ClusterVersion::V9;
        settings.captured_tables = has_selection.then(|| select_tables(&settings, change, entry.position.index));
    }
    settings.captures_changes = change.captures_changes.unwrap_or(settings.captures_changes);
    settings.pauses_writes = change.pauses_writes.unwrap_or(settings.pauses_writes);
    settings.time_zone = accept_time_zone(write.state(), change.time_zone.as_ref()).or(settings.time_zone);
    if let Some(start) = &change.begins_timeline {
        lineage::begin_timeline(settings.lineage.get_or_insert_default(), start, entry.position);
    }
    if let (Some(node), Some(lineage)) = (change.repaired_node, &mut settings.lineage) {
        lineage::record_repair(lineage, node, entry.position.index);
    }
    store_settings(write, settings)
}

/// Returns the tables that are captured after the entry `index`, whose `change` turns capture on or leaves it on.
fn select_tables(settings: &ClusterSettings, change: &SettingsChange, index: u64) -> CapturedTables {
    let current = settings.find_captured_tables().unwrap_or_default();
    let mut wanted = change.captured_tables.clone().unwrap_or_else(CapturedTables::all);
    if change.adds_captured_tables {
        wanted.add(&current);
    }
    current.replace(&wanted, index)
}

fn store_settings(write: &mut WriteTransaction<'_>, settings: ClusterSettings) -> Result<WriteReply, Error> {
    let state = write.state_mut();
    state.settings = encode_settings(&settings, &state.settings);
    write.set_foreign_key_enforcement(settings.foreign_keys)?;
    write.set_time_zone(settings.time_zone);
    Ok(WriteReply::default())
}

/// Adds the settings and the ancestry of a restore to the state that the restored file adopts. The settings take
/// effect when that file is opened, so a rejected file changes nothing.
pub(crate) fn record_restore(state: &mut ReplicaState, entry: &Entry, restore: &RestoreRecord) {
    let mut settings = ClusterSettings::decode_stored(&state.settings).unwrap_or_default();
    settings.foreign_keys = restore.foreign_keys.unwrap_or(settings.foreign_keys);
    settings.time_zone = accept_time_zone(state, restore.time_zone.as_ref()).or(settings.time_zone);
    let timeline = Timeline {
        started_us: state.clock_us,
        ..restore.timeline
    };
    lineage::begin_restore(settings.lineage.get_or_insert_default(), timeline, entry.position);
    state.settings = encode_settings(&settings, &state.settings);
}

/// Records that the load `entry` has succeeded, which makes all planned undos stale.
pub(crate) fn record_load(state: &mut ReplicaState, entry: &Entry) {
    if let Some(mut settings) = ClusterSettings::decode_stored(&state.settings) {
        settings.last_load_index = entry.position.index;
        state.settings = encode_settings(&settings, &state.settings);
    }
}

/// Returns whether a load has succeeded after the entry `index`.
pub(crate) fn has_loaded_after(state: &ReplicaState, index: u64) -> bool {
    let settings = ClusterSettings::decode_stored(&state.settings);
    settings.is_some_and(|settings| settings.last_load_index > index)
}

/// Ends the open timeline if `entry` begins a new term. A term begins with a blank entry, or with the membership
/// entry of a recovery.
pub(crate) fn end_timeline(state: &mut ReplicaState, entry: &Entry) {
    if let Some(mut settings) = ClusterSettings::decode_stored(&state.settings)
        && let Some(lineage) = &mut settings.lineage
        && lineage::end_timeline(lineage, entry.position)
    {
        state.settings = encode_settings(&settings, &state.settings);
    }
}
