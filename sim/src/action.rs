//! The open form of [`FaultKind`], and the conversions between the two.
//!
//! [`FaultKind`] is released and exhaustive, and programs edit schedules through public fields. A system's fault
//! therefore travels in it as a value that was never valid: a message held on its way to a reserved role. Only this
//! module knows that. Other code matches on [`Action`], which has a variant for each.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::fault::{FaultKind, PauseCause, Shape, Target};
use crate::system_fault::SystemKind;

/// The start of the reserved roles. A scenario file cannot name one.
const RESERVED: &str = "\0system:";

/// Declares [`Action`] and both conversions from the variants that it shares with [`FaultKind`].
macro_rules! actions {
    ($($variant:ident $({ $($field:ident: $type:ty),+ })?,)+) => {
        /// A kind of fault, including those that only one system understands. [`FaultKind`] describes the others.
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(missing_docs)]
        pub enum Action<N = i64> {
            System(SystemKind),
            $($variant $({ $($field: $type),+ })?,)+
        }

        impl<N> From<FaultKind<N>> for Action<N> {
            fn from(released: FaultKind<N>) -> Action<N> {
                if let Some(kind) = released.system_kind() {
                    return Action::System(kind);
                }
                match released {
                    $(FaultKind::$variant $({ $($field),+ })? => Action::$variant $({ $($field),+ })?,)+
                }
            }
        }

        impl<N> Action<N> {
            /// Returns the released form, which a schedule holds.
            pub fn into_kind(self) -> FaultKind<N> {
                match self {
                    Action::System(kind) => {
                        FaultKind::HoldMessage { to: Target::Role(format!("{RESERVED}{}", kind.name())) }
                    }
                    $(Action::$variant $({ $($field),+ })? => FaultKind::$variant $({ $($field),+ })?,)+
                }
            }
        }
    };
}

actions! {
    Pause { cause: PauseCause },
    Busy,
    Terminate,
    Kill,
    PowerOff,
    ClockStep { by_ns: N },
    ClockRate { wall_ppm: N, monotonic_ppm: N },
    ClockRamp { to_ppm: N, over_ns: N },
    ClockSlew { by_ns: N, at_ppm: N },
    ClockStrobe { by_ns: N, every_ns: N },
    HoldMessage { to: Target },
    Cut { to: Target, both_ways: bool },
    Isolate,
    Flap { every_ns: N },
    Partition { shape: Shape },
    SlowLink { by_ns: N },
    LosePackets { percent: N },
    DuplicatePackets { percent: N },
    ReorderPackets { percent: N, by_ns: N },
    SlowDisk { by_ns: N },
    FullDisk,
    LyingFsync,
    FailingFsync,
    RestoreBackup,
}

impl<N> FaultKind<N> {
    /// Returns the far end of a held message or a cut, or `None` for other kinds.
    pub fn other(&self) -> Option<&Target> {
        match self {
            FaultKind::HoldMessage { to } | FaultKind::Cut { to, .. } if self.system_kind().is_none() => {
                Some(to)
            }
            _ => None,
        }
    }

    /// Returns the open form.
    pub fn to_action(&self) -> Action<N>
    where
        N: Clone,
    {
        self.clone().into()
    }

    /// Returns the kind of a system's fault, or `None` if the simulator applies the fault by itself.
    pub fn system_kind(&self) -> Option<SystemKind> {
        let FaultKind::HoldMessage { to: Target::Role(role) } = self else { return None };
        SystemKind::named(role.strip_prefix(RESERVED)?)
    }
}

/// The stored form of a system fault: `{"kind": "system", "name": "slot-migration"}`.
#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
enum Stored {
    System { name: String },
}

pub(crate) fn serialize<N: Serialize, S: Serializer>(kind: &FaultKind<N>, to: S) -> Result<S::Ok, S::Error> {
    match kind.system_kind() {
        Some(system) => Stored::System { name: system.name().to_owned() }.serialize(to),
        None => kind.serialize(to),
    }
}

pub(crate) fn deserialize<'de, N: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<FaultKind<N>, D::Error> {
    /// Both readings of one object. An untagged enum would hide why a misspelt fault is invalid.
    #[derive(Deserialize)]
    #[serde(bound = "N: Deserialize<'de>", expecting = "a kind of fault")]
    struct Readings<N> {
        #[serde(flatten, deserialize_with = "attempt")]
        system: Result<Stored, String>,
        #[serde(flatten, deserialize_with = "attempt")]
        simulator: Result<FaultKind<N>, String>,
    }

    fn attempt<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Result<T, String>, D::Error> {
        Ok(T::deserialize(from).map_err(|error| error.to_string()))
    }

    match Readings::deserialize(from)? {
        Readings { system: Ok(Stored::System { name }), .. } => match SystemKind::named(&name) {
            Some(kind) => Ok(Action::System(kind).into_kind()),
            None => Err(de::Error::custom(format!(
                "there is no system fault `{name}` (`fencepost list faults` shows all kinds)"
            ))),
        },
        Readings { simulator, .. } => simulator.map_err(de::Error::custom),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_system_fault_and_a_held_message_stay_apart_in_the_released_form() {
        for kind in SystemKind::ALL {
            let to = Target::Role(kind.name().to_owned());
            let cases: [(Action, _); 2] =
                [(Action::System(kind), None), (Action::HoldMessage { to: to.clone() }, Some(&to))];
            for (action, far_end) in cases {
                let released = action.clone().into_kind();
                assert_eq!((released.to_action(), released.other()), (action, far_end));
            }
        }
    }
}
