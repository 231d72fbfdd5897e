//! The result of a bench, and what becomes of it: it is printed, compared with an earlier one, and
//! its distributions are written to files.

use std::fs;
use std::path::Path;

use rialto_console::{eprintln, print, println};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Common;
use super::compare::Comparison;
use super::distribution::{self, Distributions};
use super::figures::{Better, Figure, Figures};
use super::host::Host;
use crate::error::BenchError;

/// The result of a bench.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// For programs.
    pub(crate) json: Value,
    /// For people, without a description of the machine.
    pub(crate) text: String,
    /// The machine, in a line.
    pub(crate) host: String,
    /// More about the machine, as lines.
    pub(crate) about: String,
    /// A warning if other work disturbed the bench.
    pub(crate) warning: Option<String>,
    pub(crate) distributions: Distributions,
    /// The distributions of each single round, if the bench has several.
    pub(crate) of_rounds: Distributions,
}

/// A figure in the JSON result of another program.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pointer {
    pub(crate) name: &'static str,
    /// A JSON pointer.
    pub(crate) place: &'static str,
    pub(crate) better: Better,
}

/// The name of the file in which a process inside a lab leaves its result.
const FILE: &str = "outcome";

impl Outcome {
    /// `json` gets the figures as one more key.
    pub(crate) fn new(host: &Host, mut json: Value, text: String, figures: &Figures) -> Self {
        json["figures"] = json!(figures);
        let warning = host.warning().map(str::to_owned);
        let about = host.lines().join("\n") + "\n";
        Self {
            json,
            text,
            host: host.line(),
            about,
            warning,
            distributions: Vec::new(),
            of_rounds: Vec::new(),
        }
    }

    /// The result that another program has measured. Its text lists the figures.
    pub(crate) fn of_program(host: &Host, json: Value, pointers: &[Pointer]) -> Self {
        let figures = figures_in(&json, pointers);
        let lines =
            figures.iter().map(|(name, figure)| format!("{name:24} {:>12}\n", figure.value));
        Self::new(host, json, lines.collect(), &figures)
    }

    /// Adds distributions to the result, for the files of `--histograms`.
    pub(crate) fn with(mut self, distributions: Distributions) -> Self {
        self.distributions = distributions;
        self
    }

    /// Appends the result of a further run of the same bench. Its JSON object becomes the key
    /// `name`, with which the names of its figures and distributions then begin.
    #[cfg(feature = "dpdk")]
    pub(crate) fn append(&mut self, name: &str, mut other: Self) {
        let figures = other.json.as_object_mut().and_then(|json| json.remove("figures"));
        if let Some(Value::Object(figures)) = figures {
            for (key, figure) in figures {
                self.json["figures"][format!("{name}.{key}")] = figure;
            }
        }
        let prefixed = |(key, times)| (format!("{name}.{key}"), times);
        self.distributions.extend(other.distributions.into_iter().map(prefixed));
        self.of_rounds.extend(other.of_rounds.into_iter().map(prefixed));
        self.json[name] = other.json;
        self.text = format!("{}\n{}", self.text, other.text);
        self.warning = self.warning.take().or(other.warning);
    }

    /// Reads the result of a process inside a lab, whose directory for files was `directory`.
    pub(crate) fn left_in(directory: &Path) -> Result<Self, BenchError> {
        Self::read(&directory.join(FILE))
    }

    /// Reads the result of a process with the option `--outcome`.
    pub(crate) fn read(path: &Path) -> Result<Self, BenchError> {
        let line = fs::read_to_string(path).map_err(BenchError::file(path))?;
        serde_json::from_str(&line).map_err(|source| BenchError::Speech { line, source })
    }

    /// Writes the files of `--histograms`, if the user wants them and `bench` has distributions.
    pub(crate) fn write_distributions(
        &self,
        bench: &str,
        options: &Common,
    ) -> Result<(), BenchError> {
        match &options.histograms {
            Some(directory) if !self.distributions.is_empty() => {
                let Self { host, distributions, of_rounds, .. } = self;
                distribution::write(directory, bench, host, distributions, of_rounds)
            }
            _ => Ok(()),
        }
    }

    /// Does with the result of `bench` what the user wants.
    pub(crate) fn finish(mut self, bench: &str, options: &Common) -> Result<(), BenchError> {
        let inside = options.inside.as_ref().map(|directory| directory.join(FILE));
        if let Some(path) = inside.as_ref().or(options.outcome.as_ref()) {
            return fs::write(path, json!(self).to_string()).map_err(BenchError::file(path));
        }
        if options.histograms.is_some() && self.distributions.is_empty() && bench != "all" {
            eprintln!("bench: {bench} has no distributions, so --histograms writes no file");
        }
        self.write_distributions(bench, options)?;
        if let Some(file) = &options.compare {
            let comparison = Comparison::with(file, bench, &self.json)?;
            self.json["comparison"] = comparison.json();
            self.text += &comparison.text();
        }
        if options.json {
            println!("{}", self.json);
        } else {
            print!("{}\n{}", self.about, self.text);
        }
        let Some(path) = &options.report else { return Ok(()) };
        fs::write(path, format!("{:#}\n", self.json)).map_err(BenchError::file(path))
    }
}

/// The figures that a result has.
pub(crate) fn figures_in(result: &Value, pointers: &[Pointer]) -> Figures {
    let found = pointers.iter().filter_map(|&Pointer { name, place, better }| {
        let value = result.pointer(place)?.as_f64()?;
        Some((name.to_owned(), Figure::once(better, value)))
    });
    found.collect()
}
