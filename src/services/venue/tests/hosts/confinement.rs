//! The rights of companions. A shell script stands in for each of them, and runs the test's
//! commands.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use rialto_config::venue::Program;
use rialto_harness::{Outcome as _, Scratch, Venue, VenuePlan, must_say, rialto, wait_for};

/// A shell cannot trap a signal that is ignored when it starts.
const STAND_IN: &str = r#"#!/usr/bin/env -S --default-signal=HUP sh
cd "$TMPDIR"
trap 'echo >>hung-up' HUP
echo >started
while sleep 0.1; do
    [ -e ask ] || continue
    sh ask >answer.new 2>&1
    echo $? >>answer.new
    rm ask
    mv answer.new answer
done
"#;

/// A lone host whose companions are scripts.
pub(crate) struct StandIns {
    pub(crate) venue: Venue,
    _programs: Scratch,
}

impl StandIns {
    pub(crate) fn start(plan: VenuePlan) -> Self {
        let programs = Scratch::on_disk();
        fs::hard_link(rialto().get_program(), programs.join("rialto")).unwrap();
        for name in ["api", "fix", "desk", "reporter", "metrics", "venue"] {
            let file = programs.join(format!("rialto-{name}"));
            fs::write(&file, STAND_IN).unwrap();
            fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
        }
        Self { venue: Venue::start(&plan.program(programs.join("rialto"))), _programs: programs }
    }

    /// Has a companion run a command, in which `$DATA` is the host's directory.
    pub(crate) fn run(&self, program: Program, command: &str) -> (bool, String) {
        let data = self.venue.directory(1);
        let state = data.join(program.name());
        wait_for("the companion runs", || fs::metadata(state.join("started")).ok());
        fs::write(state.join("ask.new"), format!("DATA='{}'\n{command}", data.display())).unwrap();
        fs::rename(state.join("ask.new"), state.join("ask")).unwrap();
        let answer = wait_for("the answer", || fs::read(state.join("answer")).ok());
        fs::remove_file(state.join("answer")).unwrap();
        let answer = String::from_utf8_lossy(&answer).into_owned();
        (answer == "0\n" || answer.ends_with("\n0\n"), format!("{command}: {answer}"))
    }
}

#[test]
fn a_companion_has_its_own_files_and_nothing_of_the_node_or_of_another() {
    let programs = [Program::Fix, Program::Api, Program::Desk, Program::Metrics, Program::Reporter];
    let database = "reporter.database = 'postgres://report:K2M5Q8@127.0.0.1:1/report'";
    let mut host = StandIns::start(VenuePlan::new(1).only(&programs).settings(database));
    assert_eq!(host.venue.counter(1, "node.unconfined_companions"), Some(0), "needs Landlock");
    let node = host.venue.node(1).id();
    for own in programs {
        let other = if own == Program::Api { Program::Desk } else { Program::Api };
        let has_grant = host.run(own, "test -n \"$RIALTO_GRANT\" && wc -c $RIALTO_GRANT").0;
        assert_eq!(has_grant, ![Program::Metrics, Program::Reporter].contains(&own));
        let (pid, name) = (host.venue.companion(1, other), other.name());
        host.run(other, "true").must_succeed();
        let status = host.run(own, "cat /proc/self/status").must_succeed();
        must_say(&status, &["NoNewPrivs:\t1"]);
        for set in ["CapInh", "CapPrm", "CapEff", "CapAmb"] {
            must_say(&status, &[&format!("{set}:\t0000000000000000")]);
        }
        for allowed in [
            "wc -c $DATA/logs/events/[0p]* $DATA/logs/*/hot/* $DATA/logs/counters",
            "echo >file; rm file",
        ] {
            host.run(own, allowed).must_succeed();
        }
        let settings = host.run(own, "cat $RIALTO_CONFIG").must_succeed();
        assert_eq!(settings.contains("K2M5Q8"), [Program::Reporter, Program::Api].contains(&own));
        let denied = [
            "cat $DATA/control/cluster.key",
            "cat $DATA/secrets.txt",
            "cat $DATA/staff/admin1.secret",
            "cat $DATA/node.toml",
            &format!("cat $DATA/control/companions/{name}/node.toml"),
            &format!("cat $DATA/control/companions/{name}/grant"),
            &format!("cat $DATA/{name}/started"),
            &format!("cat /proc/{pid}/environ"),
            &format!("cat /proc/{pid}/mem"),
            &format!("cat /proc/{node}/environ"),
            &format!("cat /proc/{node}/mem"),
            "echo >>$RIALTO_CONFIG",
            "echo >>$DATA/logs/counters",
            "for file in $DATA/logs/commands/*; do echo >>$file; done",
            "rm -r $DATA/logs/events",
            "echo >$DATA/archive/file",
        ];
        let each = denied.map(|command| format!("({command}) 2>&1 >/dev/null; echo next\n"));
        let (_, said) = host.run(own, &each.concat());
        let answers: Vec<_> = said.split("\nnext\n").collect();
        assert_eq!(answers.len(), denied.len() + 1, "{said}");
        for (command, answer) in denied.iter().zip(answers) {
            assert!(answer.contains("Permission denied"), "{command}: {answer}");
        }
    }
    host.venue.broker("ALFA01").bids(100, "ACME", "25.00");
}
