//! Settings of a host: reads and writes them, and formats the shell command that does the same.

use std::fmt::{self, Display, Formatter};

use serde::{Deserialize, Serialize};

use crate::ethtool::{Setting, Value};
use crate::host::{Host, Unread};
use crate::nic::{NET, PCI, USER_DRIVERS};
use crate::users;

/// A setting that can be changed and restored while the host runs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Place {
    /// A file of `/proc` or `/sys` that holds one value.
    File(String),
    /// A setting of an interface, by its name in [`crate::ethtool::SETTINGS`].
    Ethtool { interface: String, setting: String },
    /// The driver of a PCI device, by PCI address. With an empty value the kernel chooses the
    /// driver.
    Driver(String),
}

/// A setting and its new value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) place: Place,
    pub(crate) value: String,
}

impl Place {
    /// Reads the value.
    pub(crate) fn value(&self, host: &Host) -> Result<String, Unread> {
        match self {
            Self::File(path) => Ok(chosen(&host.read(path)?).to_owned()),
            Self::Ethtool { interface, setting } => match known(setting)?.read(host, interface)? {
                Value::Is(value) | Value::Fixed(value) => Ok(value),
                Value::None => Err(Unread::Missing(self.to_string())),
            },
            Self::Driver(address) => {
                Ok(host.link(&format!("{PCI}/{address}/driver")).unwrap_or_default())
            }
        }
    }

    /// Whether the setting exists. It ends with its interface or device.
    pub(crate) fn is_there(&self, host: &Host) -> bool {
        match self {
            Self::File(path) => host.has(path),
            Self::Ethtool { interface, .. } => host.has(&format!("{NET}/{interface}")),
            Self::Driver(address) => host.has(&format!("{PCI}/{address}")),
        }
    }

    /// The user of the setting, which keeps it from going back to `original`: a card that a process
    /// has opened, or huge pages beyond the original number.
    pub(crate) fn user(&self, host: &Host, original: &str) -> Option<String> {
        match self {
            Self::Driver(address) => users::of_card(host, address),
            Self::File(path) => {
                let directory = path.strip_suffix("/nr_hugepages")?;
                let free = host.number(&format!("{directory}/free_hugepages")).ok()?;
                let used = host.number(path).ok()?.saturating_sub(free);
                if users::rialto_has_huge_pages(host) {
                    Some("a running node".to_owned())
                } else {
                    (used > original.parse().ok()?).then(|| "another process".to_owned())
                }
            }
            Self::Ethtool { .. } => None,
        }
    }

    /// Writes a value. The kernel may adjust it; [`Place::value`] returns the result.
    pub(crate) fn set(&self, host: &Host, value: &str) -> Result<(), Unread> {
        match self {
            Self::File(path) => host.write(path, value),
            Self::Ethtool { interface, setting } => {
                host.change(&known(setting)?.command(interface, value))
            }
            Self::Driver(address) => {
                // Before the card loses the driver that it has.
                if USER_DRIVERS.contains(&value) {
                    load(host, value)?;
                }
                let device = format!("{PCI}/{address}");
                let wanted = format!("{device}/driver_override");
                host.write(&wanted, value)?;
                if host.has(&format!("{device}/driver")) {
                    host.write(&format!("{device}/driver/unbind"), address)?;
                }
                let probed = host.write("/sys/bus/pci/drivers_probe", address);
                // An override that stays would also decide the next binding.
                probed.and(host.write(&wanted, ""))
            }
        }
    }
}

/// Loads the module of a PCI driver, unless the kernel has the driver.
fn load(host: &Host, driver: &str) -> Result<(), Unread> {
    if host.has(&format!("/sys/bus/pci/drivers/{driver}")) {
        return Ok(());
    }
    let what = || format!("the driver {driver} is not loaded");
    host.change(&format!("modprobe {driver}"))
        .map_err(|why| Unread::Failed(what(), why.to_string()))
}

/// The setting with a name that was read from a file.
fn known(setting: &str) -> Result<&'static Setting, Unread> {
    Setting::named(setting).ok_or_else(|| Unread::Missing(format!("ethtool setting {setting}")))
}

/// The selected value of a file that lists all, such as `always [madvise] never`; else the whole
/// text.
pub(crate) fn chosen(text: &str) -> &str {
    let bracketed = text.split_once('[').and_then(|(_, rest)| rest.split_once(']'));
    bracketed.map_or(text.trim(), |(value, _)| value)
}

impl Display for Place {
    fn fmt(&self, to: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => to.write_str(path),
            Self::Ethtool { interface, setting } => write!(to, "{interface} {setting}"),
            Self::Driver(address) => write!(to, "driver of {address}"),
        }
    }
}

impl Change {
    pub(crate) fn file(path: impl Into<String>, value: impl Into<String>) -> Self {
        Self { place: Place::File(path.into()), value: value.into() }
    }

    /// Joins commands of the same `ethtool` option for the same interface into one.
    pub(crate) fn command_of(changes: &[Self]) -> String {
        let mut commands = changes.iter().map(Self::command);
        let first = commands.next().unwrap_or_default();
        commands.fold(first, |all, command| {
            let mut words = command.rsplitn(3, ' ');
            let value = words.next();
            let parameter = words.next();
            format!("{all} {} {}", parameter.unwrap_or_default(), value.unwrap_or_default())
        })
    }

    /// The shell command that does the same, for root.
    pub(crate) fn command(&self) -> String {
        match &self.place {
            Place::File(path) => format!("echo {} > {}", quoted(&self.value), quoted(path)),
            Place::Ethtool { interface, setting } => Setting::named(setting).map_or_else(
                || format!("# {setting} is not known"),
                |setting| setting.command(&quoted(interface), &quoted(&self.value)),
            ),
            Place::Driver(address) if USER_DRIVERS.contains(&self.value.as_str()) => {
                format!("rialto hw nic bind {address}")
            }
            Place::Driver(address) => format!("rialto hw nic unbind {address}"),
        }
    }
}

/// Quotes a word for a shell. Names of interfaces can contain any character but `/` and spaces.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-,:=+@%".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_quoted_for_the_shell() {
        let command = |interface: &str| {
            let place =
                Place::Ethtool { interface: interface.to_owned(), setting: "rx-usecs".to_owned() };
            Change { place, value: "0".to_owned() }.command()
        };
        assert_eq!(command("eth1.100"), "ethtool -C eth1.100 rx-usecs 0");
        assert_eq!(command("a;reboot"), "ethtool -C 'a;reboot' rx-usecs 0");
        assert_eq!(command("it's"), r"ethtool -C 'it'\''s' rx-usecs 0");
        let change = Change::file("/proc/sys/vm/swappiness", "1");
        assert_eq!(change.command(), "echo 1 > /proc/sys/vm/swappiness");
    }

    #[test]
    fn the_value_in_brackets_is_the_selected_one() {
        assert_eq!(chosen("always [madvise] never"), "madvise");
        assert_eq!(chosen("60"), "60");
    }
}
