//! A rolling upgrade from the last release while traders keep the cluster busy.

mod long {
    use rialto_site::{Random, eventually, wait_for};

    use crate::cluster::Cluster;
    use crate::identity::long::{release, start};
    use crate::recovery::told_once;
    use crate::replay::read_log;
    use crate::traffic::Traffic;

    /// Messages that the traders receive between two steps.
    const MESSAGES: usize = 2_000;

    /// The leader among the nodes other than `except`.
    fn leader(cluster: &Cluster, except: Option<usize>) -> usize {
        let leads = |at: &usize| Some(*at) != except && cluster.counter(*at, "replica.leads") != 0;
        wait_for("a node leads", || (0..3).find(leads))
    }

    #[test]
    fn under_load_an_upgrade_rolls_is_taken_back_and_rolls_again_and_loses_nothing() {
        let mut cluster = start(&[1, 2, 3]);
        let traffic = Traffic::start_at(&cluster.nodes, Random::seed());
        for program in [None, Some(release()), None] {
            for at in 0..3 {
                traffic.wait_for_new(MESSAGES);
                if leader(&cluster, None) == at {
                    cluster.command(at, "transfer");
                }
                let leader = leader(&cluster, Some(at));
                cluster.nodes[at].stop_in_order();
                traffic.wait_for_new(MESSAGES);
                cluster.nodes[at].site.program.clone_from(&program);
                cluster.nodes[at].start_again();
                let committed = |at| cluster.counter(at, "replica.committed_index");
                let goal = committed(leader);
                eventually("the node catches up", || committed(at) >= goal);
            }
        }
        traffic.wait_for_new(MESSAGES);
        let mut traders = traffic.finish();

        let leader = leader(&cluster, None);
        let events = cluster.nodes[leader].site.events();
        for trader in &mut traders {
            trader.hears_its_stream(&events);
            told_once(trader, &read_log(&events)).unwrap();
            assert!(trader.logins > 3, "{} saw few changes of the leader", trader.port);
        }
        for at in 0..3 {
            cluster.comes_to_have(at, leader);
            eventually("all send version 2", || cluster.counter(at, "replica.earlier_hosts") == 0);
            assert_eq!(cluster.counter(at, "replica.unreadable"), 0);
        }
        cluster.stop();
    }
}
