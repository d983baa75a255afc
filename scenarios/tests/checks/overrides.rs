//! Parameter overrides and the scenario text that they produce.

use fencepost_checker::history::RestartPolicy;
use fencepost_input::quantity::Span;
use fencepost_scenarios::definition::parameters::Origin;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Scenario, SetError};
use proptest::prelude::*;

fn gc_pause() -> Scenario {
    builtin::load("gc-pause").expect("it is compiled in")
}

fn reread(scenario: &Scenario) -> Scenario {
    let text = scenario.source_with_overrides();
    Scenario::parse("again", "again.toml", text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn an_existing_value_is_replaced_in_place() {
    let mut scenario = gc_pause();
    scenario.set("pause=6.3s").unwrap();
    assert!(scenario.is_modified());
    assert_eq!(
        scenario.source_with_overrides(),
        scenario.source.replace("pause = \"8s..20s\"", "pause = \"6.3s\""),
        "comments and layout stay"
    );
    let lasts = scenario.faults[0].duration_ns.clone().unwrap();
    assert_eq!(lasts.spans, [Span::exactly(6_300_000_000)]);
    assert_eq!(lasts.parameter.as_deref(), Some("pause"));
    assert_eq!(scenario.parameters.get("pause").unwrap().origin, Origin::Override);
    assert_eq!(scenario.parameters.get("lease").unwrap().origin, Origin::File);
    assert_eq!(scenario.parameters.get("fsync").unwrap().origin, Origin::Default);
    assert!(reread(&scenario).says_the_same_as(&scenario));
    assert!(!gc_pause().says_the_same_as(&scenario));
}

#[test]
fn a_value_that_the_file_leaves_out_is_added() {
    let mut scenario = gc_pause();
    let lines: Vec<usize> = scenario.expectations.iter().map(|expectation| expectation.line).collect();
    scenario.set("timeout=250ms").unwrap();
    scenario.set("clients = 2..5").unwrap();
    assert!(scenario.source_with_overrides().contains("pause = \"8s..20s\"\ntimeout = \"250ms\"\n"));
    assert_eq!(scenario.expectations.iter().map(|expectation| expectation.line).collect::<Vec<_>>(), lines);
    assert!(reread(&scenario).says_the_same_as(&scenario));
}

#[test]
fn a_choice_can_be_overridden() {
    let mut scenario = gc_pause();
    scenario.set("restart=redo").unwrap();
    assert!(scenario.source_with_overrides().contains("restart = \"redo\"\n"));
    assert!(reread(&scenario).says_the_same_as(&scenario));
    let config = scenario.run_config(scenario.rows()[0], 0);
    assert_eq!(config.restart, RestartPolicy::Redo);
    for wrong in ["restart=redoo", "restart=2", "restart=ask..redo"] {
        let error = scenario.set(wrong).unwrap_err();
        assert!(error.to_string().contains("expected one of: forget, ask, redo"), "{error}");
    }
}

#[test]
fn the_last_override_wins() {
    let mut scenario = gc_pause();
    scenario.set("clients=5").unwrap();
    scenario.set("clients=3").unwrap();
    assert!(!scenario.is_modified(), "it is as in the file again");
    assert_eq!(scenario.source_with_overrides(), scenario.source);
}

#[test]
fn a_parameter_can_be_added_to_every_toml_layout() {
    let head = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\n";
    for (before, after) in [
        ("", "\n[parameters]\njobs = 9\n"),
        ("# no newline at the end", "# no newline at the end\n\n[parameters]\njobs = 9\n"),
        ("[parameters]", "[parameters]\njobs = 9\n"),
        ("[parameters]\n# none\n", "[parameters]\njobs = 9\n# none\n"),
        (
            "[ parameters ] # these\r\nclients = 2 # two\r\n",
            "[ parameters ] # these\r\nclients = 2 # two\r\njobs = 9\n",
        ),
        ("[parameters]\nclients = 2", "[parameters]\nclients = 2\njobs = 9\n"),
        ("parameters = {}\n", "parameters = { jobs = 9}\n"),
        ("parameters = { clients = 2 }\n", "parameters = { jobs = 9, clients = 2 }\n"),
        ("parameters.clients = 2\n", "parameters.jobs = 9\nparameters.clients = 2\n"),
        ("parameters.\"clients\" = 2", "parameters.jobs = 9\nparameters.\"clients\" = 2"),
        ("[parameters]\njobs = 4 # four\n", "[parameters]\njobs = 9 # four\n"),
        ("[parameters]\n'jobs' = '''4'''\n", "[parameters]\n'jobs' = 9\n"),
        (
            "parameters.jobs = 0x4\n[[expect]]\ncontract = \"kept\"\n",
            "parameters.jobs = 9\n[[expect]]\ncontract = \"kept\"\n",
        ),
    ] {
        let mut scenario = Scenario::parse("t", "t.toml", &format!("{head}{before}")).unwrap();
        scenario.set("jobs=9").unwrap();
        assert_eq!(scenario.source_with_overrides(), format!("{head}{after}"));
        assert!(reread(&scenario).says_the_same_as(&scenario), "{before}");
        assert_eq!(scenario.parameters.jobs().high, 9);
    }
}

#[test]
fn an_error_leaves_the_scenario_as_it_was() {
    let mut scenario = gc_pause();
    scenario.set("pause=9s").unwrap();
    let before = scenario.clone();
    for flag in
        ["pause", "puase=1s", "pause=1", "pause=-1s", "clients=0", "=3", "", "pause=\"1s\"", "lease=1s\n"]
    {
        if scenario.set(flag).is_ok() {
            assert_eq!(flag, "lease=1s\n", "only spaces around a value are forgiven");
            scenario = before.clone();
        }
        assert_eq!(scenario.source_with_overrides(), before.source_with_overrides());
        assert!(scenario.says_the_same_as(&before));
    }
}

#[test]
fn the_rest_of_the_scenario_is_checked_again() {
    let text = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\n\
                [[faults]]\nkind = \"kill\"\ntarget = \"client-2\"\nat = \"2s\"\n";
    let mut scenario = Scenario::parse("t", "t.toml", text).unwrap();
    assert!(matches!(scenario.set("clients=1"), Err(SetError::Unfit { .. })));
    assert_eq!(scenario.parameters.clients().low, 3);
    scenario.set("clients=2").unwrap();
}

/// Sets a parameter, and asserts that the saved text is read as the same scenario, down to the order of its parameters.
fn assert_saved_as_set(scenario: &mut Scenario, flag: &str) -> Result<(), SetError> {
    scenario.set(flag)?;
    let (saved, context) = (reread(scenario), format!("{} with {flag}", scenario.name));
    assert!(saved.says_the_same_as(scenario), "{context}");
    for lock in scenario.placed_locks() {
        let values = |scenario: &Scenario| {
            let parameters = scenario.parameters_of(lock).iter();
            Vec::from_iter(parameters.map(|parameter| {
                let is_default = parameter.origin == Origin::Default;
                (parameter.name.clone(), parameter.kind, parameter.written.clone(), is_default)
            }))
        };
        assert_eq!(values(&saved), values(scenario), "{context}");
    }
    Ok(())
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_every_override_of_a_built_in_scenario_is_saved_as_it_ran() {
    let (mut accepted, mut unfit) = (0, 0);
    for builtin in builtin::all() {
        let mut scenario = builtin.scenario().unwrap();
        let given = scenario.parameters.iter().filter(|parameter| parameter.origin != Origin::Default);
        let names = Vec::from_iter(given.map(|parameter| parameter.name.clone()));
        let values = ["0", "01", "2..3", "-1", "0s", "-1s", "1s..2s"];
        let flags = names.iter().flat_map(|name| values.map(|value| format!("{name}={value}")));
        for flag in flags.chain(["tokens=off", "etcd_servers=5", "clients=1", "limit=1h"].map(String::from)) {
            match assert_saved_as_set(&mut scenario, &flag) {
                Ok(()) => accepted += 1,
                Err(error) => unfit += usize::from(matches!(error, SetError::Unfit { .. })),
            }
        }
    }
    assert!(accepted > 100 && unfit > 10, "{accepted} accepted, {unfit} unfit");
}

#[test]
fn an_override_is_checked_against_the_faults_of_a_setup_and_the_rows() {
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['etcd']\nfences = ['write']\n\
                [parameters]\nn = 1\n[[setups]]\nlock = 'etcd'\n[[setups.faults]]\nkind = 'cut'\n\
                target = 'leader'\nto = 'client-3'\nat = { event = 'grant', occurrence = '$n' }\n";
    let mut scenario = Scenario::parse("t", "t.toml", text).unwrap_or_else(|error| panic!("{error}"));
    for flag in ["n=0", "clients=2..5", "tokens=off"] {
        assert!(matches!(scenario.set(flag), Err(SetError::Unfit { .. })), "{flag}");
    }
    assert_saved_as_set(&mut scenario, "n=2").unwrap();
}

#[test]
fn a_value_turns_a_default_that_a_fault_refers_to_into_a_custom_parameter() {
    let text = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis']\n\
                [[faults]]\nkind = 'pause'\ntarget = 'holder'\nat = '1s'\nduration = '$renew_every'\n";
    let mut scenario = Scenario::parse("t", "t.toml", text).unwrap_or_else(|error| panic!("{error}"));
    for flag in ["jobs=2", "renew_every=2s", "renew_every=3s"] {
        assert_saved_as_set(&mut scenario, flag).unwrap();
    }
    let origin = |name| scenario.parameters.get(name).unwrap().origin;
    assert_eq!(
        ["jobs", "custom-renew_every", "renew_every"].map(origin),
        [Origin::Override, Origin::Override, Origin::Default]
    );
    assert_eq!(scenario.faults[0].duration_ns.as_ref().unwrap().spans, [Span::exactly(3_000_000_000)]);
}

#[test]
fn messages() {
    // Messages quote the file, so fix the spelling of the quoted key.
    let text = gc_pause().source.replace("lasts = ", "duration = ");
    let mut scenario = Scenario::parse("gc-pause", "gc-pause.toml", &text).unwrap();
    scenario.set("clients=2").unwrap();
    let mut messages: Vec<String> = [
        "pause",
        "puase=1s",
        "patience=1s",
        "pause=6.3",
        "clients=many",
        "lease=0s",
        "work=3s..1s",
        "pause=-3s..1s",
    ]
    .map(|flag| scenario.set(flag).unwrap_err().to_string())
    .into();
    let text = "format = 1\ntitle = \"t\"\ndescription = \"s\"\nlocks = [\"redis\"]\n\
                [[faults]]\nkind = \"kill\"\ntarget = \"client-2\"\nat = \"2s\"\n";
    let mut scenario = Scenario::parse("two", "two.toml", text).unwrap();
    messages.push(scenario.set("clients=1").unwrap_err().to_string());
    insta::assert_snapshot!(messages.join("\n\n"));
}

proptest! {
    /// Setting a parameter to its printed value changes nothing.
    #[test]
    #[ignore = "slow: cargo test-slow runs it"]
    fn slow_setting_what_is_printed_is_the_identity(which in 0..8_usize, pick in any::<prop::sample::Index>()) {
        let scenario = builtin::all()[which].scenario().unwrap();
        let parameters: Vec<_> = scenario.parameters.iter().cloned().collect();
        let parameter = pick.get(&parameters);
        let mut again = scenario.clone();
        again.set(&format!("{}={}", parameter.name, parameter.written)).unwrap();
        // `--set` also replaces the different value that a setup gives to some locks.
        let differs = |lock| scenario.parameters_of(lock).get(&parameter.name).unwrap().span != parameter.span;
        // An explicit value also replaces a default that depends on the workload or the lock.
        let is_derived = match parameter.name.as_str() {
            "limit" | "give_up_after" => true,
            "renewals" => scenario.locks.iter().any(|lock| ["consul", "kubernetes"].contains(&lock.family.name)),
            _ => false,
        };
        let replaces_default = is_derived && parameter.origin == Origin::Default;
        if replaces_default || fencepost_models::catalogue::LOCKS.iter().any(differs) {
            prop_assert!(again.is_modified());
            return Ok(());
        }
        prop_assert!(again.says_the_same_as(&scenario));
        prop_assert!(!again.is_modified());
        prop_assert!(reread(&again).says_the_same_as(&scenario));
        again.set(&format!("{}={}", parameter.name, parameter.span.written(parameter.kind))).unwrap();
        prop_assert!(again.says_the_same_as(&scenario));
    }

    #[test]
    #[ignore = "slow: cargo test-slow runs it"]
    fn slow_what_was_set_is_what_is_printed(
        flags in prop::collection::vec(
            ("(clients|jobs|lease|work|pause|amount|drift_ppm|limit)", "[0-9]{1,3}(s|ms)?(\\.\\.[0-9]{3}(s|ms)?)?"),
            1..6,
        ),
    ) {
        let mut scenario = gc_pause();
        for (key, value) in flags {
            // Many overrides are rejected. Every accepted one must appear in the text.
            let _ = scenario.set(&format!("{key}={value}"));
            prop_assert!(reread(&scenario).says_the_same_as(&scenario));
        }
    }
}

#[test]
fn a_custom_parameter_survives_a_predefined_one_of_its_name() {
    let file = |name: &str| {
        let text = format!(
            "format = 1\ntitle = 'For {{{name}}}'\nstory = 's'\nlocks = ['redis']\n[parameters]\n{name} = '12s..15s'\n\
             [[faults]]\nwhat = 'pause'\ntarget = 'holder'\nat = '1s'\nlasts = '${name}'"
        );
        Scenario::parse("old", "old.toml", &text).unwrap_or_else(|error| panic!("{error}"))
    };
    let meaning = |scenario: &Scenario| {
        let config = scenario.run_config(scenario.rows()[0], 3);
        (scenario.title(), config.faults, config.settings)
    };
    for setting in fencepost_models::catalogue::behaviour::SETTINGS {
        let (mut old, mut reference) = (file(setting.name), file("stall"));
        assert_eq!(meaning(&old), meaning(&reference), "{}", setting.name);
        old.set(&format!("{}=2s", setting.name)).unwrap();
        reference.set("stall=2s").unwrap();
        assert_eq!(meaning(&reread(&old)), meaning(&reference), "{}", setting.name);
    }
}
