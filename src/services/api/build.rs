//! Embeds the web page's files in the program, each with an `ETag` computed from its content.

use std::env;
use std::fmt::Write as _;
use std::fs;
use std::hash::{DefaultHasher, Hasher as _};
use std::io;
use std::path::{Path, PathBuf};

const PAGE: &str = "page";
/// Extensions of the files that are served. The other files are for development.
const SERVED: [&str; 4] = ["css", "html", "js", "svg"];

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={PAGE}");
    println!("cargo::rerun-if-changed=build.rs");
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it")).join(PAGE);
    let mut files = Vec::new();
    collect(&root, &mut files)?;
    files.sort();
    let mut text = String::from("[\n");
    for path in files {
        let mut hasher = DefaultHasher::new();
        hasher.write(&fs::read(&path)?);
        let name = path.strip_prefix(&root).expect("it was found there").display().to_string();
        let tag = format!("\"{:016x}\"", hasher.finish());
        // The compiler resolves the path, so the build still works after the directory is moved.
        let file = format!("/{PAGE}/{name}");
        let _infallible = writeln!(
            text,
            "File {{ path: {name:?}, tag: {tag:?}, \
             bytes: include_bytes!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {file:?})) }},"
        );
    }
    text.push(']');
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets it"));
    fs::write(out.join("page.rs"), text)
}

fn collect(directory: &Path, files: &mut Vec<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, files)?;
        } else if path.extension().is_some_and(|kind| SERVED.iter().any(|served| kind == *served)) {
            files.push(path);
        }
    }
    Ok(())
}
