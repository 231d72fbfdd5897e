//! `rialto bench replay`.

use crate::page::assert_fills;
use crate::{figures, positive};

mod long {
    use super::*;

    /// The bench fails unless the node repeats every execution of its files.
    #[test]
    fn every_figure_is_reported_and_no_file_remains() {
        let arguments = ["--rounds", "1", "--messages", "2000", "--symbols", "50"];
        let (figures, process) = figures("replay", &arguments);
        assert_fills("replay", &figures);
        let named = figures["figures"].as_object().unwrap();
        assert!(named.len() == 15 && named.keys().all(|key| positive(&figures[key])), "{figures}");
        assert!(!std::env::temp_dir().join(format!("rialto-bench-replay-{process}")).exists());
    }
}
