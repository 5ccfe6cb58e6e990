//! Generates random SELECTs. They are sent as part of a write request, so they run when its log entry is applied. Each
//! SELECT has a deterministic row order.

use protocol::request::Statement;

use crate::oracle::grammar::Grammar;
use crate::oracle::model::{TableKind, TableModel};

impl Grammar {
    /// Generates a SELECT.
    pub(super) fn generate_select(&mut self) -> Statement {
        self.record_kind("query");
        let small = self.pick_small_integer();
        let table = self.model.pick_table(&mut self.rng, |table| {
            !matches!(table.kind, TableKind::Fts | TableKind::Rtree)
        });
        let Some(table) = table else {
            return Statement::new("SELECT count(*) FROM audit");
        };
        let one = self.rng.pick(&table.columns).name.clone();
        let other = self.rng.pick(&table.columns).name.clone();
        let name = &table.name;
        if matches!(table.kind, TableKind::View | TableKind::WritableView) {
            self.record_kind("view");
        }
        Statement::new(match self.rng.below(10) {
            0 => {
                self.record_kind("window function");
                format!(
                    "SELECT {one}, row_number() OVER (ORDER BY {one}, {other}), sum(length({other})) OVER (PARTITION BY \
                     typeof({one}) ORDER BY {one}, {other} ROWS BETWEEN 2 PRECEDING AND CURRENT ROW), lag({other}, 1, 'none') \
                     OVER w FROM {name} WINDOW w AS (ORDER BY {one}, {other}) ORDER BY 1, 2, 3, 4"
                )
            }
            1 => format!(
                "SELECT {one}, count(*), max({other}), group_concat({other}, ',' ORDER BY {other}) FROM {name} GROUP BY 1 \
                 HAVING count(*) < {small} ORDER BY 1"
            ),
            2 => {
                self.record_kind("recursive cte");
                format!(
                    "WITH RECURSIVE f(n, a, b) AS (SELECT 1, 0, 1 UNION ALL SELECT n + 1, b, a + b FROM f WHERE n < {small}) \
                     SELECT n, b, random() FROM f"
                )
            }
            3 => {
                self.record_kind("counters");
                format!(
                    "SELECT {}, {}, last_insert_rowid()",
                    self.changes_expression(),
                    self.total_changes_expression()
                )
            }
            4 => {
                self.record_kind("json");
                format!(
                    "SELECT j.key, j.value, j.type FROM json_each((SELECT json_group_array(typeof({one})) FROM {name})) j ORDER BY 1"
                )
            }
            5 => self
                .generate_virtual_table_select()
                .unwrap_or_else(|| format!("SELECT * FROM {name} ORDER BY 1, 2")),
            6 => {
                let condition = self.generate_condition(&table.columns, "");
                format!(
                    "SELECT {one}, {} FROM {name} WHERE {condition} ORDER BY 1",
                    self.generate_value(table.columns[0].kind)
                )
            }
            7 => format!("SELECT {one} FROM {name} UNION SELECT {other} FROM {name} EXCEPT SELECT {small} ORDER BY 1"),
            8 => {
                self.record_kind("cte");
                format!(
                    "WITH c AS (SELECT {one} AS x FROM {name}) SELECT a.x, count(*) FROM c a LEFT JOIN c b ON a.x = b.x GROUP BY 1 ORDER BY 1"
                )
            }
            _ => format!("SELECT * FROM {name} ORDER BY 1, 2 LIMIT {small}"),
        })
    }

    fn generate_virtual_table_select(&mut self) -> Option<String> {
        let is_virtual = |table: &TableModel| matches!(table.kind, TableKind::Fts | TableKind::Rtree);
        let TableModel { name, kind: shape, .. } = self.model.pick_table(&mut self.rng, is_virtual)?;
        let small = self.pick_small_integer();
        Some(match shape {
            TableKind::Fts => {
                self.record_kind("fts5");
                let word = small % 8;
                match self.rng.below(3) {
                    0 => format!(
                        "SELECT rowid, highlight({name}, 0, '[', ']') FROM {name}('word{word} OR more') ORDER BY rowid"
                    ),
                    1 => format!(
                        "SELECT rowid, snippet({name}, -1, '<', '>', '…', 3) FROM {name} WHERE {name} MATCH 'wo*' ORDER BY rowid"
                    ),
                    _ => format!("SELECT count(*), max(rowid) FROM {name} WHERE {name} MATCH 'and NOT word{word}'"),
                }
            }
            _ => {
                self.record_kind("rtree");
                format!("SELECT id, x0, y1 FROM {name} WHERE x0 < {small} AND y1 > 1 ORDER BY id")
            }
        })
    }
}
