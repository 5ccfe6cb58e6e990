//! The output of `quorlited setup`, which lists what a run has changed.

/// The lines that follow the headline.
#[derive(Default)]
pub(crate) struct Summary {
    changes: Vec<String>,
    remarks: Vec<String>,
}

impl Summary {
    pub(super) fn add_change(&mut self, text: String) {
        self.changes.push(text);
    }

    /// Adds a fact that needs no action if the operator has intended it.
    pub(super) fn add_note(&mut self, mut text: String) {
        text.insert_str(0, "note: ");
        self.remarks.push(text);
    }

    /// Adds a problem that only the operator can repair, but that does not make the hosts' files unusable.
    pub(super) fn add_warning(&mut self, mut text: String) {
        text.insert_str(0, "warning: ");
        self.remarks.push(text);
    }

    pub(super) fn has_changes(&self) -> bool {
        !self.changes.is_empty()
    }

    pub(crate) fn format(self, headline: String) -> String {
        [vec![headline], self.changes, self.remarks].concat().join("\n")
    }
}
