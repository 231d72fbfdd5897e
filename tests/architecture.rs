//! Checks the architecture: which crate may link which, where `unsafe` may stand, and what the
//! deterministic core must not use. Reads the source as text and understands only as much Rust as
//! that needs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// All crates in `src` and `tests` by package name, from bottom to top. A crate may depend on those
/// in lower layers only, wherever its folder lies.
const LAYERS: &[&[&str]] = &[
    // The node.
    &["protocol", "text"],
    &["runtime", "console"],
    &["net", "event-store"],
    &["engine", "gateway", "sequencer", "consensus", "client"],
    &["market-data"],
    &["config"],
    &["control-plane", "restart"],
    &["node", "admin"],
    // The tools of `rialto`. Replay and sandbox are below the lab, which has the simulator.
    &["traders", "workloads"],
    &["local"],
    &["replay"],
    &["sandbox"],
    &["lab"],
    &["cli"],
    SERVICE_LIBRARIES,
    SERVICES,
    // Programs and libraries that only test.
    &["harness"],
    &["checker"],
];

/// The libraries that services share. They bring databases, Parquet and an asynchronous runtime.
const SERVICE_LIBRARIES: &[&str] = &["broker", "reports", "day-archive"];
/// The programs around the node. They are one layer, so none depends on another.
const SERVICES: &[&str] = &["api", "archive", "desk", "fix", "hw", "reporter", "top", "venue"];
/// The folder of the services and their libraries.
const SERVICES_FOLDER: &str = "src/services";

/// Layers inside crates: a folder, and the only names of its crate that it may import besides
/// itself.
const INNER_LAYERS: &[(&str, &[&str])] = &[
    ("protocol/types", &["events"]),
    ("runtime/sys", &[]),
    ("runtime/ring", &["sys"]),
    ("runtime/agent", &["sys", "rng"]),
    ("runtime/counters", &["sys", "ring", "agent", "counter_set", "deadlines"]),
    ("engine/matching", &[]),
    ("engine/order_manager", &[]),
    ("net/dpdk", &[]),
];

/// The stages of the pipeline, which never import each other, by crate and folder.
const STAGES: &[(&str, &str)] = &[
    ("rialto_gateway", "src/gateway/"),
    ("rialto_consensus", "src/consensus/"),
    ("rialto_engine", "src/engine/"),
    ("rialto_market_data", "src/market_data/"),
    ("rialto_sequencer", "src/sequencer/"),
];
/// Modules of the engine's crate that are data structures, not the stage.
const STRUCTURES: &[&str] = &["matching", "order_manager"];

/// Where `unsafe` may stand, and the files that allow it there.
const UNSAFE_PLACES: &[&str] = &["src/runtime/sys/", "src/net/dpdk/", "dpdk/"];
const UNSAFE_OPENED_IN: &[&str] =
    &["src/runtime/sys/mod.rs", "src/net/dpdk/mod.rs", "dpdk/src/lib.rs"];

/// Crates whose output depends on their input alone, and the files in them that connect them to the
/// rest of the node or belong to their tests.
const DETERMINISTIC: &[&str] = &["src/protocol", "src/engine"];
const CONNECTING: &[&str] = &["src/engine/agent", "src/engine/tests"];

/// All folders with Rust files.
const SOURCES: &[&str] = &["src", "dpdk", "tests", "benches", "examples"];

/// Names that could make two nodes differ: clocks, input and output, randomness, rounding, hash
/// order.
const NONDETERMINISTIC_STD: &[&str] = &["env", "fs", "io", "net", "process", "thread", "time"];
const NONDETERMINISTIC_NAMES: &[&str] = &[
    "HashMap",
    "HashSet",
    "Instant",
    "RandomState",
    "SystemTime",
    "dbg",
    "eprint",
    "eprintln",
    "f32",
    "f64",
    "getrandom",
    "print",
    "println",
    "rand",
];

const FILES_MAX: usize = 23;
const LINES_MAX: usize = 1_200;
const COLUMNS_MAX: usize = 100;

#[test]
fn crates_depend_only_on_lower_layers() {
    let mut broken = Vec::new();
    let folders = layered_packages();
    for folder in &folders {
        let own = layer(&package_name(folder));
        assert!(own.is_some(), "{folder} is in no layer");
        for used in dependencies(folder) {
            let is_lower = layer(&used).is_some_and(|below| Some(below) < own);
            if !is_lower {
                broken.push(format!("{folder} depends on {used}"));
            }
        }
    }
    assert_eq!(folders.len(), LAYERS.concat().len(), "every name in a layer is a crate");
    assert_none(&broken);
}

#[test]
fn modules_inside_a_crate_import_only_lower_layers() {
    let mut broken = Vec::new();
    for (folder, allowed) in INNER_LAYERS {
        for file in rust_files(&[&format!("src/{folder}")]) {
            for (line, name) in file.imports("crate") {
                if !folder.ends_with(&format!("/{name}")) && !allowed.contains(&name.as_str()) {
                    broken.push(format!("{}:{line}: {folder} imports {name}", file.path));
                }
            }
            let inside = file.path.strip_prefix(&format!("src/{folder}")).unwrap();
            let depth = inside.trim_end_matches("/mod.rs").split('/').count();
            if file.production().contains(&"super::".repeat(depth)) {
                broken.push(format!("{}: reaches its crate's root through super", file.path));
            }
        }
    }
    assert_none(&broken);
}

#[test]
fn stages_never_import_each_other() {
    let mut broken = Vec::new();
    for (own, folder) in STAGES {
        for file in rust_files(&[folder]) {
            for (other, _) in STAGES.iter().filter(|(other, _)| other != own) {
                let imports = file.imports(other).into_iter();
                let imports = imports.filter(|(_, name)| !STRUCTURES.contains(&name.as_str()));
                broken.extend(imports.map(|(line, _)| format!("{}:{line}: {other}", file.path)));
            }
        }
    }
    assert_none(&broken);
}

#[test]
fn the_layer_of_the_services_is_their_folder() {
    let names = packages_under(SERVICES_FOLDER).into_iter().map(|folder| package_name(&folder));
    let all = SERVICES.iter().chain(SERVICE_LIBRARIES).map(ToString::to_string);
    assert_eq!(names.collect::<BTreeSet<_>>(), all.collect());
}

#[test]
fn each_crate_is_named_after_its_folder_and_lies_in_no_other() {
    let folders = layered_packages();
    for folder in &folders {
        let name = package_name(folder).replace('-', "_");
        assert!(Path::new(folder).ends_with(&name), "{folder} has the crate {name}");
        assert_eq!(packages_under(folder), [folder.as_str()]);
    }
}

#[test]
fn a_module_with_submodules_is_the_mod_rs_of_their_folder() {
    let files = rust_files(SOURCES).into_iter().map(|file| file.path);
    let beside = files.filter(|path| root().join(path).with_extension("").is_dir());
    assert_none(&beside.collect::<Vec<_>>());
}

#[test]
fn no_folder_has_dozens_of_source_files() {
    let mut counts = BTreeMap::<_, usize>::new();
    for path in SOURCES.iter().flat_map(|folder| files_under(Path::new(folder))) {
        if path.extension().is_some_and(|end| end == "rs" || end == "js") {
            *counts.entry(path.parent().unwrap().display().to_string()).or_default() += 1;
        }
    }
    counts.retain(|_, count| *count > FILES_MAX);
    assert!(counts.is_empty(), "divide these folders by subject: {counts:?}");
}

#[test]
fn the_program_of_the_node_links_no_service_and_none_of_their_libraries() {
    // The layers keep the crates that it links from linking them.
    let linked = dependencies(".").into_iter();
    let broken: Vec<_> = linked.filter(|used| layer(used) > layer("cli")).collect();
    assert_none(&broken);
}

#[test]
fn services_and_their_libraries_link_no_tool() {
    let tools: Vec<_> = packages_under("src/tools").iter().map(|it| package_name(it)).collect();
    let mut broken = Vec::new();
    for folder in packages_under(SERVICES_FOLDER) {
        for used in dependencies(&folder) {
            if tools.contains(&used) {
                broken.push(format!("{folder} links {used}"));
            }
        }
    }
    assert_none(&broken);
}

#[test]
fn no_service_but_that_of_backups_and_restores_links_the_node() {
    // The layers keep all other crates that a service may link from linking it.
    let folders = packages_under(SERVICES_FOLDER).into_iter();
    let linking: Vec<_> = folders.filter(|folder| dependencies(folder).contains("node")).collect();
    assert_eq!(linking, ["src/services/venue"]);
}

#[test]
fn services_reach_their_node_only_through_the_control_plane() {
    const OLD_WAYS: &[(&str, &str)] = &[
        ("\"replica.leads\"", "ControlPlane::role"),
        ("\"replica.leader\"", "ControlPlane::role"),
        ("LogTail::open", "ControlPlane::events or logs"),
        ("Registry::read", "ControlPlane::rows"),
        ("Grant::from_environment", "ControlPlane::companion"),
        ("signal_hook", "signals"),
    ];
    let mut broken = Vec::new();
    for file in production_files(&[SERVICES_FOLDER]) {
        let used = OLD_WAYS.iter().filter(|(old, _)| file.text.contains(old));
        broken.extend(used.map(|(old, new)| format!("{}: {old}; use {new}", file.path)));
    }
    assert_none(&broken);
}

/// A wildcard would skip a new kind in silence.
#[test]
fn a_new_kind_of_event_breaks_the_build_of_every_reader() {
    let mut broken = Vec::new();
    let readers = production_files(&["src", "tests/checker", "tests/harness"]);
    // Workloads read only the answers to their own orders.
    for file in readers.filter(|file| !file.path.contains("/workloads/")) {
        // The indentations of the arms of the open matches on events.
        let mut arms = BTreeSet::new();
        for (index, line) in file.code.lines().enumerate() {
            let Some(depth) = line.find(|c| c != ' ') else { continue };
            arms.retain(|arm| *arm <= depth);
            let arm = line[depth..].trim_start_matches("Ok(");
            if arm.starts_with("Event::") {
                arms.insert(depth);
            } else if (arm.starts_with("_ =>") || arm.starts_with("_) ")) && arms.contains(&depth) {
                broken.push(format!("{}:{}: a wildcard for events", file.path, index + 1));
            }
        }
    }
    assert_none(&broken);
}

#[test]
fn only_one_file_looks_inside_raw_node() {
    const ALLOWED: &str = "src/consensus/node/raft_ext.rs";
    let mut broken = Vec::new();
    for file in production_files(&["src/consensus"]) {
        if file.path != ALLOWED && file.code.contains("raft.raft") {
            broken.push(format!("{}: use {ALLOWED}", file.path));
        }
    }
    assert_none(&broken);
}

#[test]
fn unsafe_stands_only_in_allowed_folders() {
    let mut broken = Vec::new();
    for file in rust_files(SOURCES) {
        let allowed = UNSAFE_PLACES.iter().any(|place| file.path.starts_with(place));
        for (line, name) in file.names() {
            let opened = UNSAFE_OPENED_IN.contains(&file.path.as_str());
            if (name == "unsafe" && !allowed) || (name == "unsafe_code" && !opened) {
                broken.push(format!("{}:{line}: {name}", file.path));
            }
        }
    }
    assert_none(&broken);
}

#[test]
fn deterministic_core_uses_no_clock_input_or_randomness() {
    let files = rust_files(DETERMINISTIC);
    let mut exempt: Vec<_> = files.iter().flat_map(RustFile::test_modules).collect();
    exempt.extend(CONNECTING.iter().map(ToString::to_string));
    let mut broken = Vec::new();
    for file in files.iter().filter(|file| !file.belongs_to(&exempt)) {
        let production = file.production_file();
        let of_std = production.imports("std").into_iter();
        let of_std = of_std.filter(|(_, name)| NONDETERMINISTIC_STD.contains(&name.as_str()));
        let named = production.names().into_iter();
        let named = named.filter(|(_, name)| NONDETERMINISTIC_NAMES.contains(&name.as_str()));
        for (line, name) in of_std.chain(named) {
            broken.push(format!("{}:{line}: {name}", file.path));
        }
    }
    assert_none(&broken);
}

#[test]
fn files_keep_their_limits_and_begin_with_their_documentation() {
    let mut broken = Vec::new();
    for file in rust_files(SOURCES) {
        let lines = file.text.lines().count();
        if lines > LINES_MAX {
            broken.push(format!("{}: {lines} lines, more than {LINES_MAX}", file.path));
        }
        // Rustfmt breaks code; it leaves comments, and arguments of macros, which may be long.
        for (index, line) in file.text.lines().enumerate() {
            if line.trim_start().starts_with("//") && line.len() > COLUMNS_MAX {
                let number = index + 1;
                broken.push(format!("{}:{number}: over {COLUMNS_MAX} columns", file.path));
            }
        }
        if !file.text.starts_with("//! ") {
            broken.push(format!("{}: does not begin with its documentation, //!", file.path));
        }
    }
    assert_none(&broken);
}

#[test]
fn source_is_plain_ascii() {
    let mut broken = Vec::new();
    for folder in SOURCES.iter().chain(&["hwconfig"]) {
        for path in files_under(Path::new(folder)) {
            let source = ["rs", "c", "h", "toml", "sh"];
            if !path.extension().is_some_and(|end| source.iter().any(|known| *known == end)) {
                continue;
            }
            let text = fs::read_to_string(root().join(&path)).unwrap();
            for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.is_ascii()) {
                broken.push(format!("{}:{}: {line}", path.display(), index + 1));
            }
        }
    }
    assert_none(&broken);
}

fn assert_none(broken: &[String]) {
    assert!(broken.is_empty(), "\n{}", broken.join("\n"));
}

fn layer(name: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| layer.contains(&name))
}

/// The folders of the packages that [`LAYERS`] orders.
fn layered_packages() -> Vec<String> {
    ["src", "tests"].into_iter().flat_map(packages_under).collect()
}

/// The folders of the packages under `folder`.
fn packages_under(folder: &str) -> Vec<String> {
    let files = files_under(Path::new(folder)).into_iter();
    let manifests = files.filter(|file| file.ends_with("Cargo.toml"));
    manifests.map(|file| file.parent().unwrap().to_str().unwrap().to_owned()).collect()
}

fn manifest(folder: &str) -> toml::Table {
    fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap().parse().unwrap()
}

/// The name of the package in `folder`, without the prefix `rialto-`.
fn package_name(folder: &str) -> String {
    let manifest = manifest(folder);
    manifest["package"]["name"].as_str().unwrap().trim_start_matches("rialto-").to_owned()
}

/// Our own packages that the package in `folder` links, without the prefix `rialto-`.
fn dependencies(folder: &str) -> BTreeSet<String> {
    let manifest = manifest(folder);
    let names = manifest["dependencies"].as_table().unwrap().keys();
    let ours = names.filter(|name| name.starts_with("rialto"));
    ours.map(|name| name.trim_start_matches("rialto-").to_owned()).collect()
}

/// A Rust file: its path from the root of the repository, its text, and its code, which is the text
/// with comments and literals blanked, line for line.
struct RustFile {
    path: String,
    text: String,
    code: String,
}

impl RustFile {
    /// The code without the tests, which come last in a file.
    fn production(&self) -> &str {
        self.code.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default()
    }

    /// The modules that the file declares for tests alone, as paths without `.rs`.
    fn test_modules(&self) -> Vec<String> {
        let folder = self.path.trim_end_matches("/mod.rs").trim_end_matches("/lib.rs");
        let folder = folder.trim_end_matches(".rs");
        let declared = self.code.split("#[cfg(test)]\n").skip(1).filter_map(|rest| {
            let (_, name) = rest.lines().next()?.strip_suffix(';')?.split_once("mod ")?;
            Some(format!("{folder}/{name}"))
        });
        declared.collect()
    }

    /// Whether the file is one of `modules` or below one of them.
    fn belongs_to(&self, modules: &[String]) -> bool {
        modules.iter().any(|module| {
            let rest = self.path.strip_prefix(module.as_str());
            rest.is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
        })
    }

    fn production_file(&self) -> Self {
        let code = self.production().to_owned();
        Self { path: self.path.clone(), text: self.text[..code.len()].to_owned(), code }
    }

    /// The identifiers and keywords of the code, each with its line.
    fn names(&self) -> Vec<(usize, String)> {
        let mut names = Vec::new();
        for (index, line) in self.code.lines().enumerate() {
            for word in line.split(|c: char| !is_name(c)).filter(|word| !word.is_empty()) {
                names.push((index + 1, word.to_owned()));
            }
        }
        names
    }

    /// The names directly after `root::`, a single one or those of a group in braces, each with its
    /// line.
    fn imports(&self, root: &str) -> Vec<(usize, String)> {
        let mut imports = Vec::new();
        for (at, _) in self.code.match_indices(&format!("{root}::")) {
            if self.code[..at].ends_with(is_name) {
                continue;
            }
            let line = self.code[..at].lines().count().max(1);
            let rest = self.code[at + root.len() + 2..].trim_start();
            imports.extend(first_names(rest).into_iter().map(|name| (line, name)));
        }
        imports
    }
}

/// The first name of each path in `{a::b, c}`, or of the one path that `rest` begins with.
fn first_names(rest: &str) -> Vec<String> {
    let Some(group) = rest.strip_prefix('{') else {
        return vec![rest.chars().take_while(|c| is_name(*c)).collect()];
    };
    let (mut names, mut depth, mut expected) = (Vec::new(), 0_usize, true);
    for (at, c) in group.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => expected = true,
            c if is_name(c) && expected => {
                names.push(group[at..].chars().take_while(|c| is_name(*c)).collect());
                expected = false;
            }
            _ => {}
        }
    }
    names
}

fn is_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// `text` with comments, strings and character literals blanked; lines stay where they are.
fn code_of(text: &str) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let before_is_name = code.ends_with(is_name);
        let skipped = match first {
            '/' if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            '/' if rest.starts_with("/*") => end_of_block_comment(rest),
            '"' => end_of_string(rest),
            'r' if !before_is_name => end_of_raw_string(rest),
            '\'' => end_of_character(rest),
            _ => 0,
        };
        let (taken, blanked) =
            if skipped == 0 { (first.len_utf8(), false) } else { (skipped, true) };
        let (head, tail) = rest.split_at(taken);
        code.extend(head.chars().map(|c| if blanked && c != '\n' { ' ' } else { c }));
        rest = tail;
    }
    code
}

fn end_of_block_comment(rest: &str) -> usize {
    let (mut depth, mut at) = (0_usize, 0);
    while at < rest.len() {
        if rest[at..].starts_with("/*") {
            (depth, at) = (depth + 1, at + 2);
        } else if rest[at..].starts_with("*/") {
            (depth, at) = (depth - 1, at + 2);
            if depth == 0 {
                return at;
            }
        } else {
            at += rest[at..].chars().next().map_or(1, char::len_utf8);
        }
    }
    rest.len()
}

fn end_of_string(rest: &str) -> usize {
    let mut escaped = false;
    for (at, c) in rest.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            '"' => return at + 1,
            _ => {}
        }
    }
    rest.len()
}

fn end_of_raw_string(rest: &str) -> usize {
    let hashes = rest[1..].chars().take_while(|c| *c == '#').count();
    if !rest[1 + hashes..].starts_with('"') {
        return 0;
    }
    let close = format!("\"{}", "#".repeat(hashes));
    let opened = hashes + 2;
    rest[opened..].find(&close).map_or(rest.len(), |at| opened + at + close.len())
}

/// Returns zero for a lifetime.
fn end_of_character(rest: &str) -> usize {
    let mut chars = rest.char_indices().skip(1);
    match chars.next() {
        Some((_, '\\')) => rest[3..].find('\'').map_or(0, |at| at + 4),
        Some(_) => chars.next().filter(|(_, c)| *c == '\'').map_or(0, |(at, _)| at + 1),
        None => 0,
    }
}

fn rust_files(folders: &[&str]) -> Vec<RustFile> {
    let paths = folders.iter().flat_map(|folder| files_under(Path::new(folder)));
    let files: Vec<_> = paths
        .filter(|path| path.extension().is_some_and(|end| end == "rs"))
        .map(|path| {
            let text = fs::read_to_string(root().join(&path)).unwrap();
            let code = code_of(&text);
            RustFile { path: path.to_str().unwrap().to_owned(), text, code }
        })
        .collect();
    assert!(!files.is_empty(), "no Rust file in {folders:?}");
    files
}

/// The files in `folders`, without tests.
fn production_files(folders: &[&str]) -> impl Iterator<Item = RustFile> {
    let files = rust_files(folders);
    let tests: Vec<_> = files.iter().flat_map(RustFile::test_modules).collect();
    let is_test = move |file: &RustFile| file.belongs_to(&tests) || file.path.contains("/tests/");
    files.into_iter().filter(move |file| !is_test(file)).map(|file| file.production_file())
}

/// Every file under `folder`, as paths from the root; none if the folder does not exist.
fn files_under(folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(root().join(folder)) else { return Vec::new() };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry.unwrap();
        let path = folder.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            // Build output of a separate package, and packages from npm.
            if entry.file_name() == "target" || entry.file_name() == "node_modules" {
                continue;
            }
            found.extend(files_under(&path));
        } else {
            found.push(path);
        }
    }
    found.sort();
    found
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

mod reading {
    use super::*;

    fn file(text: &str) -> RustFile {
        RustFile { path: "src/x.rs".into(), text: text.into(), code: code_of(text) }
    }

    #[test]
    fn groups_and_inline_paths_are_imports() {
        let read = file("use crate::{a::{b, c}, d, e as f};\nfn g() { crate::h::i(); }");
        let names: Vec<_> = read.imports("crate").into_iter().collect();
        let expected = [(1, "a"), (1, "d"), (1, "e"), (2, "h")];
        assert_eq!(names, expected.map(|(line, name)| (line, name.to_owned())));
    }

    #[test]
    fn comments_strings_and_characters_are_not_code() {
        let text = "a // b\n\"c \\\" d\" /* e /* f */ g */ r#\"h \" i\"# 'j' '\\n' k<'l>";
        let names: Vec<_> = file(text).names().into_iter().map(|(_, name)| name).collect();
        assert_eq!(names, ["a", "k", "l"]);
    }
}
