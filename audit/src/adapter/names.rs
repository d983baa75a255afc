//! The values of `--library`. An adapter has the name of its library's model, if there is one.

use std::collections::BTreeMap;

use fencepost_models::catalogue;

use super::SHIPPED;
use super::module::MODULES;

/// A script or a module that `--library` selects.
#[derive(Clone, Copy, Debug)]
pub struct AdapterInfo {
    /// Its main source file.
    pub source: &'static str,
    /// Its default value of `--server`.
    pub server: &'static str,
    /// Whether it is for a leader election.
    pub is_election: bool,
}

/// Returns every adapter by its name.
pub fn adapters() -> BTreeMap<&'static str, AdapterInfo> {
    let modules =
        MODULES.iter().map(|module| (module.name, module.source(), module.servers, module.is_election));
    let scripts = SHIPPED.iter().map(|shipped| (shipped.name, shipped.source, shipped.servers, false));
    let all = modules.chain(scripts);
    all.map(|(name, source, servers, is_election)| {
        (name, AdapterInfo { source, server: servers[0].name(), is_election })
    })
    .collect()
}

/// Returns the adapter of a modelled library, or else that of another configuration of the same code.
pub fn adapter_for(model: &str) -> Option<&'static str> {
    let (own, adapters) = (catalogue::library(model)?, adapters());
    let related = catalogue::libraries().iter().filter(|library| library.source == own.source);
    [own].into_iter().chain(related).map(|library| library.lock.name).find(|name| adapters.contains_key(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_leads_to_the_adapter_of_its_own_library_or_to_none() {
        let models =
            ["redisson-fenced", "redisson-sentinel", "redsync-context-timeout", "spring-jdbc", "jetcd"];
        let expected =
            [Some("redisson-fenced"), Some("redisson"), Some("redsync"), Some("spring-jdbc"), None];
        assert_eq!(models.map(adapter_for), expected);
    }
}
