//! One history gives one result, however it is saved.

use fencepost_logs::DecimalMark;
use fencepost_logs::{Field, Status};

use crate::{assert_refused, overlaps, report, try_check};

const HOLDS: &str = "owner,lock,start,end\n\
                     é,orders,2025-03-04T09:00:01.000Z,2025-03-04T09:00:09.000Z\n\
                     b,orders,2025-03-04T09:00:03.000Z,2025-03-04T09:00:06.500Z\n";

#[test]
fn spreadsheet_dialects_give_the_same_result() {
    let epoch = HOLDS.replace("2025-03-04T09:00:0", "174107880").replace('Z', "");
    let texts = [
        HOLDS.to_owned(),
        HOLDS.replace(',', "\t"),
        HOLDS.replace(',', " , ").replace('\n', ",\r\n"),
        HOLDS.replace('\n', "\r"),
        HOLDS.trim_end().to_owned(),
        format!("\u{feff}Lock audit;;;\n;;;\n{}", HOLDS.replace(',', ";").replace('\n', "\n;;;\n")),
        HOLDS.replace("\nb", "\nowner,lock,start,end\nb"),
        HOLDS.replace("owner,lock,start,end", "Holder,Lock Name,acquired_at,releasedAt"),
        HOLDS.replace("09:00:03.000Z", "10:00:03+0100").replace("T09:00:06.500Z", " 11:00:06.5+02"),
        HOLDS.replace('T', " ").replace('Z', ""),
        epoch.replace(',', ";").replace('.', ","),
        epoch.replace('.', ""),
        epoch,
    ];
    let encoded = [
        format!("\u{feff}{HOLDS}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        format!("\u{feff}{HOLDS}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for bytes in texts.map(String::into_bytes).into_iter().chain(encoded) {
        let found = try_check(&bytes, |_| {}).map(|report| overlaps(&report).concat());
        assert_eq!(found.as_deref(), Ok("é b 3500"), "{}", String::from_utf8_lossy(&bytes));
    }
}

#[test]
fn an_encoding_without_a_mark_is_named_and_not_guessed() {
    let windows_1252 = Vec::from_iter(HOLDS.chars().map(|character| character as u8));
    let unmarked = Vec::from_iter(HOLDS.encode_utf16().flat_map(u16::to_le_bytes));
    for (bytes, cause) in
        [(windows_1252, "line 2: this is not UTF-8"), (unmarked, "UTF-16 without a byte order mark")]
    {
        let error = try_check(&bytes, |_| {}).map(|report| overlaps(&report)).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_byte_order_mark_does_not_hide_the_format_of_a_history() {
    for (line, format) in [
        ("{:process 1 :type :invoke :f :read}\n{:process 1 :type :ok :f :read :value nil}", "EDN"),
        ("{\"process\":1,\"type\":\"invoke\",\"f\":\"read\"}", "JSON"),
    ] {
        let status = |text: &str| try_check(text.as_bytes(), |_| {}).unwrap().status();
        assert_eq!(status(&format!("\u{feff}{line}")), status(line), "{format}");
    }
}

#[test]
fn a_point_that_may_separate_thousands_is_refused_only_if_the_verdict_depends_on_it() {
    let holds = |delimiter: &str, unit: &str, [first, second]: [&str; 2], mark| {
        let text = format!(
            "owner;lock;start;held_{unit};amount;version\n\
             a;orders;2025-03-04T09:00:00Z;{first};1.000;1.2\n\
             b;orders;2025-03-04T09:00:01Z;{second};2.000;1.2\n"
        );
        let report = try_check(text.replace(';', delimiter), |options| options.decimal_mark = mark);
        report.map(|report| overlaps(&report).concat())
    };
    for (delimiter, cells) in
        [(";", ["1.250", "700"]), (";", ["1.250 ms", "700"]), ("\t", ["1.250", "700,5"])]
    {
        let error = holds(delimiter, "ms", cells, None).unwrap_err();
        assert!(error.contains("line 2") && error.contains("--decimal-mark comma"), "{error}");
        assert_eq!(holds(delimiter, "ms", cells, Some(DecimalMark::Comma)).as_deref(), Ok("a b 250"));
        assert_eq!(holds(delimiter, "ms", cells, Some(DecimalMark::Point)).as_deref(), Ok(""));
    }
    for cells in [["1.250", "2.500"], ["1.250", "0.750"], ["1,25", "7"]] {
        assert_eq!(holds(";", "s", cells, None).as_deref(), Ok("a b 250"), "{cells:?}");
    }
    assert_eq!(holds(";", "s", ["1,250", "7,5 s"], Some(DecimalMark::Comma)).as_deref(), Ok("a b 250"));
    assert_eq!(holds(";", "ms", ["1.250", "0.750"], None).as_deref(), Ok(""));
    assert_eq!(holds("\t", "ms", ["1.250", "7"], None).as_deref(), Ok(""));
    assert!(holds("\t", "s", ["1.250", "7,5 s"], None).unwrap_err().contains("write a decimal point"));
}

#[test]
fn damaged_or_ambiguous_cells_are_refused_with_their_line() {
    let start = "2025-03-04T09:00:03.000Z";
    for (from, to, words) in [
        (start, "04/03/2025 09:00:03", "line 3: cannot read the time"),
        (start, "1.74108E+12", "line 3: cannot read the time"),
        (
            start,
            "2025-03-04 09:00:03",
            "line 3: the time \"2025-03-04 09:00:03\" is a date without a time zone",
        ),
        (start, "", "line 3: this record has no `start`"),
        (":03.", ":08.", "line 3: `end` is before `start`"),
        ("b,orders", "b,", "line 3: this operation names no lock"),
        ("b,orders", "\n\nb", "line 5: the header has 4 columns"),
        ("b,", "\"b,", "line 3: a quoted cell has no closing quote"),
        ("owner,lock", "op,action", "`f` could be any of op, action"),
    ] {
        assert_refused(HOLDS.replace(from, to), words);
        assert_refused(HOLDS.replace(from, to).replace('\n', "\r\n"), words);
    }
    assert_refused("owner,start,end\na,45720.375,45720.376", "day numbers");
}

#[test]
fn other_column_names_can_be_given() {
    let text = HOLDS.replace("end", "Until When");
    assert_refused(&text, "--field end=NAME");
    let with = |name: &str| try_check(&text, |options| options.fields = vec![(Field::End, name.to_owned())]);
    assert_eq!(overlaps(&with("until_when").unwrap()), ["é b 3500"]);
    assert!(with("untl").unwrap_err().contains("--field end=untl"));
}

#[test]
fn json_records_may_be_pretty_printed() {
    let records = [r#"{"owner":"a}\"","start_s":1,"end_s":9}"#, r#"{"owner":"b","start_s":"3","end_s":6.5}"#];
    for text in [records.join("\n"), format!("[{}]", records.join(","))] {
        assert_eq!(overlaps(&report(&text)), ["a}\" b 3500"]);
        assert_eq!(overlaps(&report(text.replace(',', ",\n  "))), ["a}\" b 3500"]);
    }
    assert_refused(format!("[{},", records[0]), "closing `]`");
}

#[test]
fn a_jepsen_log_may_contain_other_output() {
    let log = b"lein run test\n\xff\xfe stray\n\
        INFO [2025-03-04 09:00:00,100] jepsen worker 1 - jepsen.print 1\t:invoke\t:write\t1\n\
        INFO [2025-03-04 09:00:00,100] jepsen nemesis - jepsen.print :nemesis\t:info\t:start\t#<Foo {\n\
        INFO [2025-03-04 09:00:01,100] jepsen worker 1 - jepsen.print 1\t:info\t:write\t1\ttimed out ) \xe9\n\
        INFO [2025-03-04 09:00:02,100] jepsen worker 2 - jepsen.print 2\t:invoke\t:read\tnil\n\
        INFO [2025-03-04 09:00:03,100] jepsen worker 2 - jepsen.print 2\t:ok\t:read\t1\n\
        2\t:ok\t:read\t1\n";
    let report = report(log);
    assert_eq!((report.status(), report.data.unwrap().events), (Status::Ok, 5));
}

/// Process 4 continues the client of process 0, and its release is indeterminate.
#[test]
fn hazelcast_clients_are_known_even_without_a_success() {
    let operation = |(process, f, kind, client): (u8, &str, &str, &str)| {
        let value = if kind == "ok" {
            format!("{{:client \"{client}\" :fence 0 :uid \"u\"}}")
        } else {
            "\"u\"".into()
        };
        format!("{process}\t:invoke\t:{f}\t\"u\"\n{process}\t:{kind}\t:{f}\t{value}\n")
    };
    let start = [(0, "acquire", "ok", "a"), (2, "release", "ok", "a"), (2, "acquire", "ok", "a")]
        .map(operation)
        .concat();
    let status = |process| {
        report(
            start.clone()
                + &[(process, "release", "info", ""), (1, "acquire", "ok", "b")].map(operation).concat(),
        )
        .status()
    };
    assert_eq!([status(4), status(5)], [Status::Ok, Status::Illegal]);
}
