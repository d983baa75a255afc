//! The description of one concurrent run of a job's audit, which a report prints and `--schedule` takes.
//!
//! Two instances run, A and B. A runs first, and stops before one of its requests. There the schedule's condition
//! arises, such as the expiry of A's lease, and B runs.

use std::fmt;
use std::str::FromStr;

use super::Condition;

/// One concurrent run. It is written like `expiry:3+overlap`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// The condition.
    pub(crate) condition: Condition,
    /// The index of A's request at which the condition arises, or `None` if the instances take turns. It is written
    /// from 1, so `expiry:3` has index 2.
    pub stop: Option<usize>,
    /// The order of the requests after that stop.
    pub(crate) switches: Switches,
    /// Whether A is the rival, and B the job.
    pub(crate) is_swapped: bool,
    /// Whether the program of B has already run once, so that both find the data of an earlier run.
    pub(crate) is_later_run: bool,
    /// Whether A resumes when B is about to send the same request, instead of when B has finished.
    pub(crate) overlaps: bool,
    /// Whether both instances get the same values for their placeholders.
    pub(crate) is_equal: bool,
    /// Whether the prepared data includes one run of the job, and whether it includes one of its rival.
    pub(crate) has_run: [bool; 2],
    /// The number of serial runs in the prepared data, if it is not given by `has_run`. A job and its rival
    /// take turns in those.
    pub(crate) earlier_runs: u8,
}

/// The order of the requests once A has reached its stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Switches {
    /// B runs as far as it can, and then A.
    None,
    /// The numbers of requests that B, A and B again send, up to the first zero. The instance whose turn is next then
    /// runs as far as it can. This is written like `+turns-2-1`.
    Turns([u8; 3]),
    /// B and A send one request each in turn.
    Lockstep,
}

impl Schedule {
    /// Two instances of the job that take turns from their first request, on the prepared data.
    pub(crate) const LOCKSTEP: Schedule = Schedule {
        condition: Condition::Order,
        stop: None,
        switches: Switches::None,
        is_swapped: false,
        is_later_run: false,
        overlaps: false,
        is_equal: false,
        has_run: [false; 2],
        earlier_runs: 0,
    };
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stop = self.stop.map_or("lockstep".to_owned(), |index| (index + 1).to_string());
        write!(f, "{}:{stop}", self.condition.name())?;
        match self.switches {
            Switches::None => {}
            Switches::Lockstep => write!(f, "+lockstep")?,
            Switches::Turns(turns) => {
                write!(f, "+turns")?;
                turns.iter().take_while(|count| **count > 0).try_for_each(|count| write!(f, "-{count}"))?;
            }
        }
        let options = [
            (self.is_swapped, "swap"),
            (self.is_later_run, "later"),
            (self.overlaps, "overlap"),
            (self.is_equal, "equal"),
            (self.has_run[0], "after-job"),
            (self.has_run[1], "after-rival"),
        ];
        options.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, name)| write!(f, "+{name}"))?;
        if self.earlier_runs > 0 {
            write!(f, "+after-{}", self.earlier_runs)?;
        }
        Ok(())
    }
}

impl FromStr for Schedule {
    type Err = String;

    fn from_str(text: &str) -> Result<Schedule, String> {
        let parts = Vec::from_iter(text.split([':', '+']));
        let options = parts.get(2..).unwrap_or_default();
        let switches = match options.iter().find_map(|option| option.strip_prefix("turns-")) {
            Some(list) => {
                let mut counts = list.split('-').map_while(|count| count.parse().ok());
                Switches::Turns([(); 3].map(|()| counts.next().unwrap_or(0)))
            }
            None if options.contains(&"lockstep") => Switches::Lockstep,
            None => Switches::None,
        };
        let earlier_runs = options.iter().find_map(|option| option.strip_prefix("after-")?.parse().ok());
        let condition = Condition::ALL.into_iter().find(|condition| condition.name() == parts[0]);
        let schedule = condition.map(|condition| Schedule {
            condition,
            stop: parts.get(1).and_then(|number| number.parse::<usize>().ok()?.checked_sub(1)),
            switches,
            is_swapped: options.contains(&"swap"),
            is_later_run: options.contains(&"later"),
            overlaps: options.contains(&"overlap"),
            is_equal: options.contains(&"equal"),
            has_run: ["after-job", "after-rival"].map(|option| options.contains(&option)),
            earlier_runs: earlier_runs.unwrap_or(0),
        });

        let is_valid = |schedule: &Schedule| {
            let fits_condition = match schedule.condition {
                // Switches describe what follows a stop, and only `order` has them or can lack a stop.
                Condition::Order => schedule.stop.is_some() || switches == Switches::None,
                // Its runs are written as those of `order`.
                Condition::Errors => false,
                _ => schedule.stop.is_some() && switches == Switches::None,
            };
            // Writing it again reveals any part that was unknown, malformed or out of place.
            schedule.to_string() == text
                && fits_condition
                && (schedule.earlier_runs == 0 || schedule.has_run == [false; 2])
        };
        schedule
            .filter(is_valid)
            .ok_or_else(|| "expected a schedule from a report, such as expiry:3".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_is_read_as_it_is_written() {
        for text in [
            "order:lockstep",
            "expiry:3+swap+later+overlap+after-job",
            "lost-response:12",
            "order:3+lockstep+later",
            "order:3+turns-2-1-4+equal+after-12",
        ] {
            assert_eq!(text.parse::<Schedule>().unwrap().to_string(), text);
        }
        assert_eq!("order:3+turns-2".parse::<Schedule>().unwrap().switches, Switches::Turns([2, 0, 0]));
    }

    #[test]
    fn a_schedule_that_no_report_prints_is_refused() {
        for text in [
            "",
            "order",
            "order:0",
            "kill:lockstep",
            "expiry:3+swop",
            "pause:1",
            "kill:3+turns-1",
            "order:lockstep+lockstep",
            "order:3+turns-0",
            "order:3+turns-1-0-2",
            "order:3+turns-1-1-1-1",
            "order:3+after-0",
            "order:3+after-job+after-2",
            "errors:1",
        ] {
            assert!(text.parse::<Schedule>().is_err(), "{text}");
        }
    }
}
