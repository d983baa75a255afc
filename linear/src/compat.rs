//! Names from earlier versions of the API, kept so that existing code still compiles.

pub(crate) mod judge {
    #[doc(hidden)]
    #[deprecated = "renamed to `CheckOptions`"]
    pub use crate::judge::CheckOptions as Question;
}

pub(crate) mod engine {
    #[doc(hidden)]
    #[deprecated = "renamed to `CheckResult`"]
    pub use crate::engine::CheckResult as Answer;
    #[doc(hidden)]
    #[deprecated = "renamed to `ExhaustedLimit`"]
    pub use crate::engine::ExhaustedLimit as Spent;
}

pub(crate) mod models {
    #[doc(hidden)]
    #[deprecated = "renamed to `LockOp`"]
    pub use crate::models::LockOp as Deed;
}

pub(crate) mod monitor {
    #[doc(hidden)]
    #[deprecated = "renamed to `ViolationKind`"]
    pub use crate::monitor::ViolationKind as Wrong;
}

pub(crate) mod cycle {
    #[doc(hidden)]
    #[deprecated = "renamed to `OrderingEdge`"]
    pub use crate::cycle::OrderingEdge as Before;
}
