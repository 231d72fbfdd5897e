//! Checks the documentation: command lines and configurations are valid, the reference has every
//! configuration key, and all links lead somewhere. Reads files and starts no program.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{CommandFactory as _, Parser as _};
use rialto::config::market::Market;
use rialto::config::{Access, Config};
use toml::{Table, Value};

/// The program, for its command line alone.
#[path = "../src/main.rs"]
#[allow(dead_code, reason = "nothing is run")]
mod program;

/// A complete node file, into which the examples, which show a part, are merged.
const NODE: &str = r#"
    node = { id = 1, name = "node" }
    logs = { directory = "logs" }
    control = { directory = "control" }
    order_entry = { backend = "kernel", listen = "10.9.0.1:9001", allow = ["10.9.0.0/24"] }
    feed = { group = "239.9.9.9:9100" }
"#;
const MARKET: &str = include_str!("../hwconfig/market-small.toml");
const ARCHITECTURE: &str = "docs/internals/architecture.md";
const REFERENCE: &str = "docs/reference/configuration.md";
/// A key that no file has. The parsers' errors then list the keys that they know.
const UNKNOWN: &str = "no_such_key";

#[test]
fn every_command_line_is_valid() {
    let mut broken = Vec::new();
    let mut count = 0;
    for page in pages() {
        for (line, command) in page.commands() {
            count += 1;
            if let Err(error) = program::Arguments::try_parse_from(words(&command)) {
                broken.push(format!("{}:{line}: {command}\n{error}", page.path));
            }
        }
    }
    assert!(count > 50, "only {count} commands were found");
    assert_none(&broken);
}

#[test]
fn the_help_and_the_table_of_commands_have_every_command() {
    let mut rialto = program::help::grouped(program::Arguments::command());
    let shown = rialto.get_subcommands().filter(|command| !command.is_hide_set());
    let mut commands: Vec<_> = shown.map(|command| command.get_name().to_owned()).collect();
    commands.sort_unstable();

    let help = rialto.render_help().to_string();
    let (groups, options) = help.split_once("\nOptions:\n").unwrap();
    let mut listed: Vec<_> =
        groups.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert_eq!(listed[0], "demo");
    listed.sort_unstable();
    assert_eq!(listed, commands, "the groups of src/help.rs (left) and the parser (right)");
    assert!(["--log-format", "--help", "--version"].iter().all(|name| options.contains(name)));

    let page = Page::read("docs/operating/getting-started.md").text;
    let cells = page.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next());
    let named = cells.flat_map(|cell| cell.split("`rialto ").skip(1));
    let mut listed: Vec<_> = named.filter_map(|rest| rest.split(['`', ' ']).next()).collect();
    listed.sort_unstable();
    assert_eq!(listed, commands, "the table of commands (left) and the parser (right)");
}

#[test]
fn the_readme_is_short_and_has_the_figures_of_the_performance_page() {
    let readme = Page::read("README.md").text;
    assert!(readme.len() <= 8_000, "the README has {} bytes", readme.len());
    let page = Page::read("docs/reference/performance.md").text;
    assert!(page.len() <= 12_500, "performance.md has {} bytes", page.len());
    let headlines = [
        "headline.43000.order",
        "headline.43000.bare_write",
        "headline.memory.43000.order",
        "headline.carried_per_s",
        "cluster-long.gap_ms.p50",
    ];
    for key in headlines {
        let (_, row) = page.split_once(&format!("`{key}` |")).unwrap();
        let figure = row.split('|').next().unwrap().trim();
        assert_eq!(
            readme.matches(figure).count(),
            1,
            "for {key} the README must have {figure} once"
        );
    }
    let words = readme.split([' ', '\n', '*', ',', '.']);
    let figures = words.filter(|word| matches!(*word, "us" | "ms") || word.ends_with("/s"));
    assert_eq!(figures.count(), headlines.len(), "other figures belong in performance.md");
}

#[test]
fn the_readme_runs_the_python_test_that_it_shows() {
    let path = "examples/test_market_order.py";
    let readme = Page::read("README.md");
    let shown = &readme.blocks("python")[0].text;
    assert!(Page::read(path).text.ends_with(shown), "{path} must end with:\n{shown}");
    assert!(readme.text.contains(&format!("pytest {path}\n")));
}

#[test]
fn every_package_has_the_number_of_this_release() {
    let number = env!("CARGO_PKG_VERSION");
    let files = [
        ("docs/reference/compatibility.md", format!("| {number} | this tree |")),
        ("CHANGELOG.md", format!("\n## {number}\n")),
        ("dpdk/Cargo.toml", format!("version = \"{number}\"")),
        ("src/client/python/pyproject.toml", format!("version = \"{number}\"")),
        ("benches/peers/Cargo.lock", format!("\"rialto\"\nversion = \"{number}\"")),
    ];
    for (file, line) in files {
        assert!(Page::read(file).text.contains(&line), "{file} must have: {line}");
    }
}

#[test]
fn the_manual_is_short() {
    let parts = ["docs/concepts/", "docs/connecting/", "docs/operating/"];
    let mut total = 0;
    for Page { path, text } in pages() {
        if parts.iter().any(|part| path.starts_with(part)) {
            assert!(text.len() <= 15_000, "{path} has {} bytes: divide it by task", text.len());
            total += text.len();
        }
    }
    assert!(total <= 250_000, "{total} bytes: move corner cases to docs/reference");
}

#[test]
fn every_configuration_is_valid() {
    let mut broken = Vec::new();
    for page in pages() {
        for block in page.blocks("toml") {
            // A build refuses configurations for features that it lacks.
            let is_left_out = (!cfg!(feature = "tls") && block.text.contains(".tls]"))
                || (!cfg!(feature = "aeron") && block.text.contains("\"aeron\""))
                || (!cfg!(feature = "aeron") && block.text.contains(".aeron]"))
                || (!cfg!(feature = "dpdk") && block.text.contains("\"dpdk\""));
            let error = match block.text.lines().next() {
                _ if is_left_out => None,
                Some("# node.toml") => node_error(&with(NODE, &block.text)),
                Some("# market.toml") => market_error(&with(MARKET, &block.text)),
                Some("# access.toml") => access_error(&block.text),
                _ => Some("begins with # node.toml, # market.toml or # access.toml".to_owned()),
            };
            broken.extend(error.map(|error| format!("{}:{}: {error}", page.path, block.line)));
        }
    }
    assert_none(&broken);
}

/// `rialto hw topo` proposes them, and does not know the parser of a node's file.
#[test]
fn placements_proposed_for_hosts_are_sound() {
    let files = files_under(Path::new("src/services/hw/tests/fixtures/expected")).into_iter();
    let placements = files.filter(|path| path.extension().is_some_and(|end| end == "toml"));
    let texts: Vec<_> =
        placements.map(|path| fs::read_to_string(root().join(path)).unwrap()).collect();
    assert!(texts.len() >= 4, "{} placements", texts.len());
    let broken = texts.iter().filter_map(|text| node_error(&with(NODE, text)));
    assert_none(&broken.collect::<Vec<_>>());
}

/// Each file of `hwconfig/nodes` is complete, and so it is with each table of `hwconfig/cores`
/// appended.
#[test]
fn example_nodes_are_valid_on_every_host() {
    let read = |folder: &str| {
        let files = files_under(Path::new(folder)).into_iter();
        let texts =
            files.map(|path| (path.clone(), fs::read_to_string(root().join(path)).unwrap()));
        texts.collect::<Vec<_>>()
    };
    let (nodes, cores) = (read("hwconfig/nodes"), read("hwconfig/cores"));
    assert!(nodes.len() >= 4 && cores.len() >= 5);
    let mut broken = Vec::new();
    for (path, node) in &nodes {
        let is_left_out = !cfg!(feature = "dpdk") && node.contains("\"dpdk\"");
        if is_left_out {
            continue;
        }
        broken.extend(node_error(node).map(|error| format!("{}: {error}", path.display())));
        for (host, threads) in cores.iter().filter(|_| node.contains("[order_entry]")) {
            let needed = threads.split("Needs order_entry.").nth(1);
            // An address that moves between kernels cannot be shared by several gateways.
            if needed.is_some() && node.contains("\ninterface = ") {
                continue;
            }
            let shards = needed.and_then(|rest| rest.split('.').next()).unwrap_or("shards = 1");
            let node = node.replace("[order_entry]\n", &format!("[order_entry]\n{shards}\n"));
            let error = node_error(&format!("{node}\n{threads}"));
            let name = |error| format!("{} with {}: {error}", path.display(), host.display());
            broken.extend(error.map(name));
        }
    }
    assert_none(&broken);
}

#[test]
fn services_run_valid_commands() {
    let mut broken = Vec::new();
    let mut count = 0;
    for path in files_under(Path::new("hwconfig/systemd")) {
        let text = fs::read_to_string(root().join(&path)).unwrap();
        for command in text.lines().filter_map(|line| line.strip_prefix("ExecStart=")) {
            if command.starts_with("rialto ") {
                count += 1;
                let parsed = program::Arguments::try_parse_from(words(command));
                broken.extend(parsed.err().map(|error| format!("{}: {error}", path.display())));
            }
        }
    }
    assert_eq!(count, 2);
    assert_none(&broken);
}

#[test]
fn the_reference_has_every_configuration_key() {
    let mut known = BTreeSet::new();
    for (file, error_of) in [
        ("node.toml", node_error as fn(&str) -> Option<String>),
        ("market.toml", market_error),
        ("access.toml", access_error),
    ] {
        assert!(learn_keys(file, error_of, "", "", &mut known), "{file}: no key is known");
    }
    assert_eq!(documented_keys(), known, "{REFERENCE} (left) and the parsers (right)");
}

#[test]
fn the_table_of_a_start_has_a_row_for_each_finding() {
    let source = fs::read_to_string(root().join("src/event_store/examination/finding.rs")).unwrap();
    let variants = source.lines().skip_while(|line| *line != "pub enum Finding {").skip(1);
    let variants = variants.take_while(|line| *line != "}").map(str::trim);
    let variants: Vec<_> = variants.filter_map(|line| line.strip_suffix(',')).collect();
    let page = Page::read("docs/reference/durability.md");
    let (_, table) = page.text.split_once("| finding |").unwrap();
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    let rows: Vec<_> = rows.filter_map(|row| row.split('`').nth(1)).collect();
    assert!(!variants.is_empty());
    assert_eq!(rows, variants);
}

#[test]
fn links_lead_somewhere_and_to_every_page() {
    let pages = pages();
    let mut broken = Vec::new();
    let mut linked = BTreeSet::from(["README.md".to_owned()]);
    for page in &pages {
        for (line, target) in page.links() {
            let (file, anchor) = target.split_once('#').unwrap_or((&target, ""));
            let path = if file.is_empty() { page.path.clone() } else { page.beside(file) };
            let to = pages.iter().find(|page| page.path == path);
            let is_there = root().join(&path).exists()
                && (anchor.is_empty() || to.is_some_and(|to| to.anchors().contains(anchor)));
            if !is_there {
                broken.push(format!("{}:{line}: {target} leads nowhere", page.path));
            }
            linked.insert(path);
        }
    }
    let lonely = pages.iter().filter(|page| !linked.contains(&page.path));
    broken.extend(lonely.map(|page| format!("{}: no page links to it", page.path)));
    assert_none(&broken);
}

#[test]
fn sources_that_the_pages_name_exist() {
    let mut broken = Vec::new();
    for page in pages() {
        for (index, line) in page.text.lines().enumerate() {
            let quoted = line.split('`').skip(1).step_by(2);
            let folders = ["src/", "tests/", "benches/", "examples/", "hwconfig/", "docs/"];
            let paths = quoted.filter(|text| folders.iter().any(|folder| text.starts_with(folder)));
            let missing =
                paths.filter(|path| !path.contains(['*', ' ']) && !root().join(path).exists());
            broken.extend(missing.map(|path| format!("{}:{}: no {path}", page.path, index + 1)));
        }
    }
    assert_none(&broken);
}

#[test]
fn the_path_of_an_order_names_functions_that_are_in_their_files() {
    let page = Page::read(ARCHITECTURE).text;
    let (_, rest) = page.split_once("## One order's path").unwrap();
    let (path, _) = rest.split_once("\n## ").unwrap();
    let mut broken = Vec::new();
    let mut count = 0;
    for row in path.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let file = cells[2].trim_matches('`');
        let source = fs::read_to_string(root().join(file)).unwrap_or_default();
        for function in cells[1].split(", ").map(|name| name.trim_matches('`')) {
            count += 1;
            if !defines(&source, function) {
                broken.push(format!("{file} does not define {function}"));
            }
        }
    }
    assert!(count > 40, "only {count} functions were found");
    assert_none(&broken);
}

#[test]
fn the_architecture_lists_the_folders_of_the_source() {
    let page = Page::read(ARCHITECTURE).text;
    let (_, rest) = page.split_once("| folder | contents |\n").unwrap();
    let rows = rest.lines().skip(1).take_while(|line| line.starts_with('|'));
    let listed: BTreeSet<_> = rows.map(|row| row.split('`').nth(1).unwrap().to_owned()).collect();
    let entries = fs::read_dir(root().join("src")).unwrap().map(Result::unwrap);
    let folders = entries.filter(|entry| entry.path().is_dir());
    let folders = folders.map(|entry| entry.file_name().into_string().unwrap()).collect();
    assert_eq!(listed, folders, "the table of folders (left) and src (right)");
}

/// Whether `source`, as rustfmt leaves it, defines the free function `name` or the method
/// `Type::name`.
fn defines(source: &str, function: &str) -> bool {
    let (owner, name) = function.rsplit_once("::").unwrap_or(("", function));
    let mut implemented = "";
    for line in source.lines() {
        if line.starts_with("impl") {
            implemented = line;
        } else if line == "}" {
            implemented = "";
        }
        let mut words = implemented.split(|c: char| !c.is_alphanumeric());
        let is_owner =
            if owner.is_empty() { implemented.is_empty() } else { words.any(|word| word == owner) };
        if is_owner && ["(", "<"].iter().any(|next| line.contains(&format!("fn {name}{next}"))) {
            return true;
        }
    }
    false
}

/// A page of the documentation.
struct Page {
    path: String,
    text: String,
}

/// A block of code.
struct Block {
    /// Number of its first line.
    line: usize,
    text: String,
}

fn pages() -> Vec<Page> {
    let below = files_under(Path::new("docs")).into_iter();
    let below = below.map(|path| path.to_str().unwrap().to_owned());
    let at_the_top = ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];
    let paths = at_the_top.map(str::to_owned).into_iter().chain(below);
    let is_page = |path: &String| Path::new(path).extension().is_some_and(|of| of == "md");
    paths.filter(is_page).map(|path| Page::read(&path)).collect()
}

impl Page {
    fn read(path: &str) -> Self {
        let text = fs::read_to_string(root().join(path)).unwrap();
        Self { path: path.to_owned(), text }
    }

    /// The blocks of code in a language.
    fn blocks(&self, language: &str) -> Vec<Block> {
        let mut blocks = Vec::new();
        let mut open: Option<Block> = None;
        for (index, line) in self.text.lines().enumerate() {
            match (line.strip_prefix("```"), &mut open) {
                (Some(_), Some(_)) => blocks.extend(open.take()),
                (Some(of), None) => {
                    open = Some(Block { line: index + 2, text: String::new() });
                    assert!(!of.is_empty(), "{}:{}: of no language", self.path, index + 1);
                    if of != language {
                        open = Some(Block { line: 0, text: String::new() });
                    }
                }
                (None, Some(block)) => block.text.extend([line, "\n"]),
                (None, None) => {}
            }
        }
        blocks.retain(|block| block.line > 0);
        blocks
    }

    /// The command lines of `rialto` in its shell blocks, each with its line.
    fn commands(&self) -> Vec<(usize, String)> {
        let mut commands = Vec::new();
        for block in self.blocks("sh") {
            let text = block.text.replace("\\\n", "");
            for (index, line) in text.lines().enumerate() {
                let program =
                    line.split_whitespace().find(|word| word.rsplit('/').next() == Some("rialto"));
                let is_run = program.is_some() && !line.starts_with("cargo");
                let at = program.map_or(0, |word| line.find(word).unwrap());
                commands.extend(is_run.then(|| (block.line + index, line[at..].to_owned())));
            }
        }
        commands
    }

    /// The targets of its links, except those to other sites.
    fn links(&self) -> Vec<(usize, String)> {
        let mut links = Vec::new();
        for (index, line) in self.text.lines().enumerate() {
            let inline = line.split("](").skip(1).filter_map(|rest| rest.split(')').next());
            let named = line.strip_prefix('[').and_then(|line| line.split_once("]: "));
            let targets = inline.chain(named.map(|(_, target)| target));
            let here = targets.filter(|target| !target.contains("://"));
            links.extend(here.map(|target| (index + 1, target.to_owned())));
        }
        links
    }

    /// The path of a file that the page refers to as `file`.
    fn beside(&self, file: &str) -> String {
        let mut path = PathBuf::from(&self.path);
        path.pop();
        for part in file.split('/') {
            if part == ".." {
                assert!(path.pop(), "{}: {file} is outside", self.path);
            } else {
                path.push(part);
            }
        }
        path.to_str().unwrap().to_owned()
    }

    /// The anchors that links may use: the headings in lower case, with hyphens for spaces and
    /// without punctuation.
    fn anchors(&self) -> BTreeSet<String> {
        let headings = self.text.lines().filter(|line| line.starts_with('#'));
        let anchor = |heading: &str| {
            let text = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
            text.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
        };
        headings.map(anchor).collect()
    }
}

/// The words of a shell's command, up to its comment or the next command.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for c in line.chars() {
        match (quote, c) {
            (Some(open), _) if c == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, '#' | '|' | '>' | '&' | ';') if word.is_none() => return words,
            (None, ' ') => words.extend(word.take()),
            _ => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

/// Merges `part` into `whole`: its values replace those of `whole`, and its tables in lists are
/// appended.
fn with(whole: &str, part: &str) -> String {
    fn merge(whole: &mut Table, part: Table) {
        for (key, value) in part {
            match (whole.get_mut(&key), value) {
                (Some(Value::Table(whole)), Value::Table(part)) => merge(whole, part),
                (Some(Value::Array(whole)), Value::Array(part))
                    if part.iter().all(Value::is_table) =>
                {
                    whole.extend(part);
                }
                (_, value) => drop(whole.insert(key, value)),
            }
        }
    }
    let mut table: Table = whole.parse().unwrap();
    merge(&mut table, part.parse().unwrap());
    table.to_string()
}

fn node_error(text: &str) -> Option<String> {
    Config::parse(Path::new("node.toml"), text).err().map(|error| error.to_string())
}

fn market_error(text: &str) -> Option<String> {
    Market::parse(Path::new("market.toml"), text).err().map(|error| error.to_string())
}

fn access_error(text: &str) -> Option<String> {
    let name = format!("rialto-documents-{:?}.toml", std::thread::current().id());
    let path = std::env::temp_dir().join(format!("{}-{name}", std::process::id()));
    fs::write(&path, text).unwrap();
    let error = Access::load(&path, &["10.9.0.0/24".parse().unwrap()]).err();
    fs::remove_file(path).unwrap();
    error.map(|error| error.to_string())
}

/// Adds the keys that a parser knows below `table`, which `header` opens. Returns false if it is
/// not a table.
fn learn_keys(
    file: &str,
    error_of: fn(&str) -> Option<String>,
    table: &str,
    header: &str,
    known: &mut BTreeSet<String>,
) -> bool {
    let error = error_of(&format!("{header}\n{UNKNOWN} = 0")).unwrap_or_default();
    let expected = format!("unknown field `{UNKNOWN}`, expected ");
    let Some((_, keys)) = error.split_once(&expected) else { return false };
    for key in keys.split('`').skip(1).step_by(2) {
        let path = if table.is_empty() { key.to_owned() } else { format!("{table}.{key}") };
        known.insert(format!("{file}: {path}"));
        let _is_table = [format!("[{path}]"), format!("[[{path}]]")]
            .iter()
            .any(|header| learn_keys(file, error_of, &path, header, known));
    }
    true
}

/// The keys in the reference. A heading names a file or a table in backticks, and the first cell of
/// a row names keys of it.
fn documented_keys() -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    let (mut file, mut table) = (None, String::new());
    for line in Page::read(REFERENCE).text.lines() {
        let name = line.split('`').nth(1).unwrap_or_default();
        if line.starts_with("## ") {
            file = Some(name.to_owned());
            table.clear();
        } else if let (true, Some(file)) = (line.starts_with("### "), &file) {
            let path = name.trim_matches(['[', ']']);
            keys.insert(format!("{file}: {path}"));
            table = format!("{path}.");
        } else if let (true, Some(file)) = (line.starts_with("| `"), &file) {
            let cell = line.split('|').nth(1).unwrap();
            let named = cell.split('`').skip(1).step_by(2);
            keys.extend(named.map(|key| format!("{file}: {table}{key}")));
        }
    }
    keys
}

fn assert_none(broken: &[String]) {
    assert!(broken.is_empty(), "\n{}", broken.join("\n"));
}

/// All files below `folder`, by their paths from the root.
fn files_under(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(root().join(folder)).unwrap() {
        let entry = entry.unwrap();
        let path = folder.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            files.extend(files_under(&path));
        } else {
            files.push(path);
        }
    }
    files.sort();
    files
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
