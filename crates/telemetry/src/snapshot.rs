//! The values of all metrics of a registry at one time.
//!
//! They are parsed from the Prometheus text format, because the library's encoders are the only way to read a histogram
//! or to run a collector.

use metrics::Registry;

/// The metrics of a registry at one time.
pub struct Snapshot {
    pub(crate) families: Vec<Family>,
}

/// The series that share a name. The names of a histogram's series have a suffix, such as `_bucket`.
#[derive(Default)]
pub(crate) struct Family {
    pub name: String,
    pub help: String,
    /// `counter`, `gauge` or `histogram`.
    pub kind: String,
    pub series: Vec<Series>,
}

pub(crate) struct Series {
    pub name: String,
    pub labels: Vec<(String, String)>,
    pub value: f64,
    /// Whether the metric has an integer type.
    pub is_integer: bool,
}

impl Snapshot {
    /// Reads all metrics. May block, because some collectors read from the file system.
    pub fn take(registry: &Registry) -> Self {
        let mut families: Vec<Family> = Vec::new();
        for line in registry.encode().lines() {
            if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
                families.push(Family {
                    name: name.to_owned(),
                    help: help.to_owned(),
                    ..Family::default()
                });
            } else if let Some((family, (series, value))) = families.last_mut().zip(line.rsplit_once(' ')) {
                if line.starts_with("# TYPE ") {
                    value.clone_into(&mut family.kind);
                    continue;
                }
                let (name, labels) = parse_series(series);
                family.series.push(Series {
                    name: name.to_owned(),
                    labels,
                    value: value.parse().unwrap_or(f64::NAN),
                    is_integer: value.parse::<i64>().is_ok(),
                });
            }
        }
        Self { families }
    }

    /// Returns the values of the series that have the name and at least the labels of `selector`, e.g.
    /// `quorlite_problem{severity="critical"}`. Returns `None` if no component reports that metric.
    pub fn select(&self, selector: &str) -> Option<Vec<f64>> {
        let (name, labels) = parse_series(selector);
        let family_name = match name.rsplit_once('_') {
            Some((histogram, "bucket" | "sum" | "count")) => histogram,
            _ => name,
        };
        let is_family = |family: &&Family| family.name == name || family.name == family_name;
        let family = self.families.iter().find(is_family)?;
        let is_match =
            |series: &&Series| series.name == name && labels.iter().all(|label| series.labels.contains(label));
        Some(
            family
                .series
                .iter()
                .filter(is_match)
                .map(|series| series.value)
                .collect(),
        )
    }
}

/// Splits text such as `name{level="weak",member="a\"b"}` into the name and the unescaped labels.
fn parse_series(text: &str) -> (&str, Vec<(String, String)>) {
    let (name, mut rest) = text.split_once('{').unwrap_or((text, ""));
    let mut labels = Vec::new();
    while let Some((label, quoted)) = rest.split_once("=\"") {
        let mut value = String::new();
        let mut characters = quoted.chars();
        loop {
            match characters.next() {
                None | Some('"') => break,
                Some('\\') => value.extend(characters.next().map(|next| if next == 'n' { '\n' } else { next })),
                Some(character) => value.push(character),
            }
        }
        labels.push((label.trim_start_matches(',').to_owned(), value));
        rest = characters.as_str();
    }
    (name, labels)
}
