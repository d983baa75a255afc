//! The steps of a narrative.

/// One line of the story.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// True time since the start of the run, in nanoseconds.
    pub time_ns: u64,
    /// The `Entry::index` of the described entry. For a summary, that of the first summarised action.
    pub index: u64,
    /// The name of the acting client, node or resource. Empty for a summary.
    pub actor: String,
    /// The event, as a clause that follows the actor's name.
    pub text: String,
    /// The significance of the event, or `None` if it needs no explanation.
    pub note: Option<String>,
    /// The highlighting to apply.
    pub emphasis: Emphasis,
}

/// The role of a step in the story, which determines its highlighting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Emphasis {
    /// An ordinary event, shown for context.
    Plain,
    /// Several omitted events, condensed into one line.
    Summary,
    /// The start or end of an injected fault.
    Fault,
    /// A turning point, such as a second holder.
    TurningPoint,
    /// A data anomaly: a debit is overwritten or charged twice.
    Anomaly,
    /// An anomaly prevented by a fence or a lease check.
    Prevented,
}
