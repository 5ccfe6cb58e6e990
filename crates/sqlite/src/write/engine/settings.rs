//! The PRAGMAs that a request or a session can override, such as `foreign_keys`.

use protocol::request::SessionContext;
use sql_syntax::Setting;

/// A bit set of enabled [`Setting`]s.
///
/// SQLite keeps these settings per connection, across transactions. In Quorlite, an override lasts from the start of
/// the log entry or from its PRAGMA until the end of the entry, even if the SQL string that contains the PRAGMA is
/// rolled back. Every entry starts with the cluster-wide settings, so that apply is deterministic
/// (invariant D3). See [`Engine::apply_settings`](crate::write::engine::Engine::apply_settings).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct EnabledSettings(pub(crate) u8);

impl EnabledSettings {
    /// Returns whether `setting` is enabled.
    pub(crate) fn has(self, setting: Setting) -> bool {
        self.0 & 1 << setting as u8 != 0
    }

    /// Returns a copy in which each setting that `session` has overridden has the session's value.
    pub(crate) fn overridden_by(self, session: &SessionContext) -> Self {
        Setting::ALL.into_iter().fold(self, |settings, setting| {
            session
                .setting(setting.bit())
                .map_or(settings, |on| settings.with(setting, on))
        })
    }

    /// Returns a copy with `setting` enabled or disabled.
    pub(crate) fn with(self, setting: Setting, on: bool) -> Self {
        let bit = 1 << setting as u8;
        Self(if on { self.0 | bit } else { self.0 & !bit })
    }
}
