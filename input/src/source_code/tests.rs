use super::*;

#[test]
fn each_language_spells_five_minutes() {
    let spellings = [
        // Go
        "5*time.Minute",
        "time.Second * 300",
        "time.Duration(5) * time.Minute",
        "4*time.Minute + 60*time.Second",
        "time.Hour / 12",
        "int((5 * time.Minute).Seconds())",
        // Java
        "Duration.ofMinutes(5)",
        "java.time.Duration.ofMillis(300_000L)",
        "Duration.of(5, ChronoUnit.MINUTES)",
        "Duration.parse(\"PT5M\")",
        "Duration.ofMinutes(5).toMillis()",
        "(int) TimeUnit.MINUTES.toMillis(5)",
        "MINUTES.toSeconds(5)",
        "5, TimeUnit.MINUTES",
        // Kotlin
        "5.minutes.toJavaDuration()",
        "5.minutes.inWholeMilliseconds",
        "5.toDuration(DurationUnit.MINUTES)",
        // Python
        "timedelta(minutes=5)",
        "datetime.timedelta(minutes=4, seconds=60).total_seconds()",
        // PHP
        "new \\DateInterval('PT5M')",
        "CarbonInterval::minutes(5)",
        // Ruby
        "5.minutes",
        "5.minutes.to_i",
        "2.5.minutes.in_milliseconds * 2, MILLISECONDS",
        // C#
        "TimeSpan.FromMinutes(5)",
        "new TimeSpan(0, 5, 0)",
        "TimeSpan.Parse(\"00:05:00\").TotalMilliseconds",
    ];
    for text in spellings {
        assert_eq!(duration(text, None), Ok(Span::exactly(5 * MINUTE)), "{text}");
    }
}

#[test]
fn a_number_is_in_the_unit_of_its_setting() {
    for (text, unit_ns, ns) in [
        ("5 * 60 * 1000", MS, 5 * MINUTE),
        ("30_000L", MS, 30 * SECOND),
        ("60e3", MS, MINUTE),
        ("(1 + 2) * 1000 / 2", MS, 1_500 * MS),
        ("5.minutes.to_i * 1000", MS, 5 * MINUTE),
        ("0.1", SECOND, 100 * MS),
        ("60 * 5", SECOND, 5 * MINUTE),
        ("5.minutes", SECOND, 5 * MINUTE),
    ] {
        assert_eq!(duration(text, Some(unit_ns)), Ok(Span::exactly(ns)), "{text}");
    }
}

#[test]
fn a_doubtful_value_is_refused() {
    for (text, unit_ns, refusal) in [
        ("5 * 60", None, Refusal::NoUnit),
        ("time.Duration(15)", None, Refusal::NoUnit),
        ("TimeUnit.MINUTES.toSeconds(5)", Some(MS), Refusal::OtherUnit(SECOND)),
        ("5.minutes", Some(MS), Refusal::OtherUnit(SECOND)),
        ("5.minutes * 1000", Some(MS), Refusal::OtherUnit(SECOND)),
        ("leaseSeconds * time.Second", None, unknown("leaseSeconds")),
        ("config.seconds", None, unknown("config")),
        ("timedelta(5)", None, unknown("timedelta")),
        ("new TimeSpan(5)", None, unknown("TimeSpan")),
        ("TimeSpan.FromMinutes(5).Seconds", Some(SECOND), unknown("Seconds")),
        ("5 / 2", Some(SECOND), Refusal::Inexact),
        ("5 / 0", Some(SECOND), Refusal::Inexact),
        ("1e30 * 1e30", Some(SECOND), Refusal::Inexact),
        ("time.Second * time.Second", None, Refusal::Malformed),
        ("time.Second + 5", None, Refusal::Malformed),
        ("1,500", Some(MS), Refusal::Malformed),
        ("Duration.ofMinutes(5", None, Refusal::Malformed),
        ("é", None, Refusal::Malformed),
        ("", None, Refusal::Malformed),
        (&"(".repeat(100_000), None, Refusal::Malformed),
    ] {
        assert_eq!(duration(text, unit_ns), Err(refusal), "{text}");
    }
}
