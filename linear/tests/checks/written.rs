//! Text formats: round trips and error positions.

use std::io::Cursor;

use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};
use fencepost_linear::formats::{Format, Reader, write_edn, write_jsonl};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

fn value() -> impl Strategy<Value = Value> {
    let text = "[ -~äλ\n\t\"\\\\]{0,8}".prop_map(|text: String| Value::text(&text));
    let plain = prop_oneof![
        Just(Value::Nil),
        any::<bool>().prop_map(Value::Bool),
        any::<i64>().prop_map(Value::Int),
        text
    ];
    let lock = (any::<i64>(), option::of(any::<i64>()), option::of(any::<i64>())).prop_map(
        |(lock, owner, token)| {
            Value::Lock(Lock { lock: Name::Int(lock), owner: owner.map(Name::Int), token, ttl_ns: None })
        },
    );
    let plain = prop_oneof![4 => plain, 1 => lock];
    plain.prop_recursive(3, 16, 4, |inside| {
        let pair = ("[a-k]{1,3}", inside.clone());
        prop_oneof![
            vec(inside, 0..4).prop_map(Value::List),
            proptest::collection::btree_map(pair.0, pair.1, 1..4).prop_map(|pairs| Value::Map(
                pairs.into_iter().map(|(name, value)| (Value::text(&name), value)).collect()
            )),
        ]
    })
}

fn event() -> impl Strategy<Value = Event> {
    let process = prop_oneof![9 => any::<i64>().prop_map(Process::Client), 1 => Just(Process::Nemesis)];
    let kind = prop_oneof![Just(Kind::Invoke), Just(Kind::Ok), Just(Kind::Fail), Just(Kind::Info)];
    let rare = || {
        option::of(
            value().prop_filter("nothing is not written", |value| *value != Value::Nil).prop_map(Box::new),
        )
    };
    (process, kind, "[a-z-]{1,8}", value(), rare(), rare(), option::of(any::<i64>())).prop_map(
        |(process, kind, f, value, key, error, time_ns)| Event {
            process,
            kind,
            f: F::from(&*f),
            key,
            value,
            error,
            time_ns,
            line: 0,
        },
    )
}

fn read(text: Vec<u8>, format: Format) -> Vec<Event> {
    let events =
        Reader::of(Cursor::new(text), format).map(|event| event.unwrap_or_else(|error| panic!("{error}")));
    events.map(|event| Event { line: 0, ..event }).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn events_round_trip(events in vec(event(), 0..6)) {
        let (mut jsonl, mut edn) = (Vec::new(), Vec::new());
        write_jsonl(&events, &mut jsonl).unwrap();
        write_edn(&events, &mut edn).unwrap();
        prop_assert_eq!(&read(jsonl, Format::Jsonl), &events);
        prop_assert_eq!(&read(edn, Format::Edn), &events);
    }

    #[test]
    fn no_input_makes_the_reader_panic(text in vec(any::<u8>(), 0..200), edn in "[\\[\\](){}:\"\\\\;#a-z0-9 \n,-]{0,120}") {
        for format in [Format::Jsonl, Format::Edn, Format::Log] {
            let _ = Reader::of(Cursor::new(&text), format).count();
            let _ = Reader::of(Cursor::new(&edn), format).count();
        }
    }
}

#[test]
fn errors_report_their_position() {
    let error = |text: &str| {
        let mut events = Reader::new(Cursor::new(text.to_owned())).unwrap();
        events.find_map(Result::err).map_or_else(|| "nothing".to_owned(), |error| error.to_string())
    };
    let first = "{\"process\":1,\"type\":\"invoke\",\"f\":\"read\"}\n";
    let cases = [
        (
            format!("{first}{{\"process\":1,\"type\":\"okay\"}}"),
            "line 2, column 22: `type` must be invoke, ok, fail or info, not \"okay\"",
        ),
        (
            format!("{first}{{\"process\":1,\"ty"),
            "line 2, column 16: the input ends in the middle of an event",
        ),
        (format!("{first}{{\"process\":1.5}}"), "line 2, column 14: invalid type: floating point `1.5`"),
        (
            "[{:process 1 :type :invoke}\n {:process 1 :type :okay}]".to_owned(),
            "line 2, column 2: :type must be :invoke",
        ),
        (
            "{:process 1 :type :invoke :f :read".to_owned(),
            "line 1, column 34: the input ends in the middle of an event",
        ),
        (
            "{:process 1 :type :invoke :value #{1 1}}".to_owned(),
            "line 1, column 39: invalid EDN: duplicate element in a set",
        ),
        (first.to_string(), "nothing"),
        ("{:process 1 :type :invoke}".to_owned(), "nothing"),
        ("[[1 2]]".to_owned(), "line 1, column 2: expected an event map"),
        ("hello\n".to_owned(), "line 1, column 1: expected JSON, EDN or a Jepsen log line"),
        (format!("{{:process 1 :value {}", "[".repeat(100)), "more than 64 deep"),
    ];
    for (text, expected) in cases {
        assert!(error(&text).contains(expected), "{text}\n{}\n{expected}", error(&text));
    }
}

#[test]
fn edn_export_keeps_the_keywords_that_knossos_needs() {
    let text = "{:process 0, :type :invoke, :f :txn, :value [[:write :x \"a\"] [:read :y nil]]}\n\
                {:process 1, :type :fail, :f :release, :value {:lock \"orders\", :token 3}, :error :not-held}\n";
    let mut written = Vec::new();
    write_edn(&read(text.into(), Format::Edn), &mut written).unwrap();
    assert_eq!(String::from_utf8(written).unwrap(), text);
}

#[test]
fn every_edn_number_form_is_read() {
    let value = |text: &str| fencepost_linear::formats::value(text).unwrap();
    for text in ["23", "+23", "23N", "23M", "0x17", "36rN"] {
        assert_eq!(value(text), Value::Int(23), "{text}");
    }
    for text in ["0.25", "0.25M", "2.5E-1"] {
        assert_eq!(value(text), Value::text("0.25"), "{text}");
    }
    for text in
        ["##Inf", "##-Inf", "##NaN", "-3/4", "18446744073709551616", "1/18446744073709551616", "#\"\\d\""]
    {
        assert_eq!(value(&format!("[{text}]")).items(), [Value::text(text)]);
    }
}

#[test]
fn tags_count_towards_the_nesting_limit() {
    for link in ["#a ", "#_", "#a #_ 1 ", "#a [", "#a \u{2003} ", "#a ;\n", "#a\\b "] {
        let error = fencepost_linear::formats::value(&(link.repeat(50_000) + "1")).unwrap_err();
        assert!(error.contains("more than 64 deep"), "{link:?}: {error}");
    }
    let siblings = format!("[{}]", "#a 1 #b [2] ".repeat(100));
    assert_eq!(fencepost_linear::formats::value(&siblings).unwrap().items().len(), 200);
}

#[test]
fn durations_have_several_spellings() {
    use fencepost_linear::duration::parse;
    for text in
        ["90s", "90 s", "1.5min", "1.5m", "1m30s", "1 min 30 s", "0.025h", "PT90S", "PT1M30S", "P0DT1.5M"]
    {
        assert_eq!(parse(text), Ok(90_000_000_000), "{text}");
    }
    for text in
        ["", "90", "1m30", "30s1m", "1s1s", "1 0s", "1,5s", "P1M", "P", "PT", "P1DT", "0.5ns", "9999999h"]
    {
        assert!(parse(text).is_err(), "{text}");
    }
}
