//! Prints a query plan as a tree, as `sqlite3` does.

use std::io::{self, Write};

use crate::output::renderer::Renderer;
use crate::output::text::replace_control_chars;
use crate::results::CellValue;

/// Renders the result of `EXPLAIN QUERY PLAN`.
#[derive(Default)]
pub struct PlanRenderer {
    steps: Vec<Vec<String>>,
}

impl Renderer for PlanRenderer {
    fn write_row(&mut self, cells: &[CellValue<'_>], _out: &mut dyn Write) -> io::Result<()> {
        let step = cells.iter().map(|cell| cell.to_text("").into_owned());
        self.steps.push(step.collect());
        Ok(())
    }

    fn end_table(&mut self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(format_plan(&self.steps).as_bytes())
    }
}

/// Formats the rows of `EXPLAIN QUERY PLAN`, whose columns are `id`, `parent`, `notused` and `detail`.
pub fn format_plan(steps: &[Vec<String>]) -> String {
    let mut text = String::from("QUERY PLAN\n");
    append_children(steps, "0", "", &mut text);
    text
}

/// Appends the steps that descend from the step with ID `parent` to `text`.
fn append_children(steps: &[Vec<String>], parent: &str, indent: &str, text: &mut String) {
    let children = steps.iter().filter_map(|row| match row.as_slice() {
        [id, step_parent, _, detail] if step_parent.as_str() == parent => Some((id, detail)),
        _ => None,
    });
    let children: Vec<(&String, &String)> = children.collect();
    for (at, (id, detail)) in children.iter().enumerate() {
        let (branch, below) = if at + 1 == children.len() {
            ("└─ ", "   ")
        } else {
            ("├─ ", "│  ")
        };
        text.extend([indent, branch, &replace_control_chars(detail), "\n"]);
        append_children(steps, id, &format!("{indent}{below}"), text);
    }
}
