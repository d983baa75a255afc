//! Released types keep their auto traits, which a private field can take away.

use std::panic::{RefUnwindSafe, UnwindSafe};

use fencepost_review::{matrix, suite};
use fencepost_scenarios::output::json;

const fn has_auto_traits<T: Send + Sync + Unpin + UnwindSafe + RefUnwindSafe>() {}

const _: () = {
    has_auto_traits::<json::Document<'_>>();
    has_auto_traits::<suite::Document<'_>>();
    has_auto_traits::<matrix::Document>();
};
