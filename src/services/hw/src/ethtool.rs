//! Settings of network interfaces that `ethtool` reads and changes.

use crate::host::{Host, Unread};

/// A setting with the `ethtool` option and label that show it, and the option and parameter that
/// change it.
#[derive(Debug)]
pub(crate) struct Setting {
    /// The name in profiles.
    pub(crate) name: &'static str,
    shows: &'static str,
    label: &'static str,
    changes: &'static str,
    parameter: &'static str,
}

const fn setting(
    name: &'static str,
    [shows, label, changes, parameter]: [&'static str; 4],
) -> Setting {
    Setting { name, shows, label, changes, parameter }
}

/// All settings that profiles can have. The labels are those of ethtool 5 and 6, with the preceding
/// characters that make them unique.
pub(crate) const SETTINGS: &[Setting] = &[
    setting("rx-ring", ["-g", "\nRX:", "-G", "rx"]),
    setting("tx-ring", ["-g", "\nTX:", "-G", "tx"]),
    setting("adaptive-rx", ["-c", "\nAdaptive RX:", "-C", "adaptive-rx"]),
    setting("adaptive-tx", ["-c", "  TX:", "-C", "adaptive-tx"]),
    setting("rx-usecs", ["-c", "\nrx-usecs:", "-C", "rx-usecs"]),
    setting("tx-usecs", ["-c", "\ntx-usecs:", "-C", "tx-usecs"]),
    setting("pause-autoneg", ["-a", "\nAutonegotiate:", "-A", "autoneg"]),
    setting("pause-rx", ["-a", "\nRX:", "-A", "rx"]),
    setting("pause-tx", ["-a", "\nTX:", "-A", "tx"]),
    setting("queues", ["-l", "\nCombined:", "-L", "combined"]),
    setting("gro", ["-k", "\ngeneric-receive-offload:", "-K", "gro"]),
    setting("lro", ["-k", "\nlarge-receive-offload:", "-K", "lro"]),
];

/// The value of a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Value {
    /// A number, `on` or `off`.
    Is(String),
    /// A value that the driver does not allow to change.
    Fixed(String),
    /// The interface does not have the setting.
    None,
}

impl Setting {
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        SETTINGS.iter().find(|setting| setting.name == name)
    }

    /// Reads the value. `Value::None` if the driver does not support the setting.
    pub(crate) fn read(&self, host: &Host, interface: &str) -> Result<Value, Unread> {
        let shown = host.output(&format!("ethtool {} {interface}", self.shows));
        match shown {
            Ok(text) => Ok(self.find(&text)),
            Err(Unread::Failed(_, said)) if said.contains("not supported") => Ok(Value::None),
            Err(error) => Err(error),
        }
    }

    /// The command that changes the setting.
    pub(crate) fn command(&self, interface: &str, value: &str) -> String {
        format!("ethtool {} {interface} {} {value}", self.changes, self.parameter)
    }

    fn find(&self, text: &str) -> Value {
        // The maxima of the hardware come first, under the same labels.
        let text = text.split("Current hardware settings:").last().unwrap_or(text);
        let mut words = text.split(self.label).nth(1).unwrap_or_default().split_whitespace();
        match (words.next(), words.next()) {
            (None | Some("n/a"), _) => Value::None,
            (Some(value), Some("[fixed]")) => Value::Fixed(value.to_owned()),
            (Some(value), _) => Value::Is(value.to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RINGS: &str = "Ring parameters for eth1:\nPre-set maximums:\nRX:\t\t8160\nRX Mini:\tn/a\n\
        TX:\t\t8160\nCurrent hardware settings:\nRX:\t\t2048\nRX Mini:\tn/a\nTX:\t\t256\n";
    const COALESCING: &str = "Coalesce parameters for eth1:\nAdaptive RX: on  TX: off\n\
        stats-block-usecs: n/a\n\nrx-usecs: 50\nrx-frames: n/a\nrx-usecs-irq: 7\n\n\
        tx-usecs: n/a\n\n\
        CQE mode RX: n/a  TX: n/a\n";
    const FEATURES: &str = "Features for eth1:\nrx-checksumming: on\ngeneric-receive-offload: on\n\
        large-receive-offload: off [fixed]\nrx-vlan-offload: on\n";

    #[test]
    fn values_are_parsed_from_the_output_of_ethtool() {
        let is = |value: &str| Value::Is(value.to_owned());
        for (name, text, value) in [
            ("rx-ring", RINGS, is("2048")),
            ("tx-ring", RINGS, is("256")),
            ("adaptive-rx", COALESCING, is("on")),
            ("adaptive-tx", COALESCING, is("off")),
            ("rx-usecs", COALESCING, is("50")),
            ("tx-usecs", COALESCING, Value::None),
            ("gro", FEATURES, is("on")),
            ("lro", FEATURES, Value::Fixed("off".to_owned())),
        ] {
            assert_eq!(Setting::named(name).unwrap().find(text), value, "{name}");
        }
    }
}
