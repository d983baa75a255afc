//! Input with two plausible readings gets a verdict only if they agree.

use fencepost_linear::event::Value;
use fencepost_logs::{Field, Order, Status, Unit};

use crate::{assert_refused, report, try_check};

#[test]
fn only_small_inversions_in_a_jepsen_history_keep_line_order() {
    // By time, the read completes before the write that it observes.
    let history = |back_ns: u64| {
        let (late, early) = (9_000_000_000_u64, 9_000_000_000 - back_ns);
        format!(
            "{{:process 1 :type :invoke :f :read :time 0}}\n{{:process 2 :type :invoke :f :write :value 1 :time {late}}}\n\
             {{:process 1 :type :ok :f :read :value 1 :time {early}}}"
        )
    };
    assert_eq!(report(history(2_000_000)).status(), Status::Ok);
    let from_nil = |back_ns, order| {
        try_check(history(back_ns), |options| (options.order, options.initial) = (order, Some(Value::Nil)))
    };
    let error = from_nil(2_000_000_000, None).unwrap_err();
    assert!(error.contains("--order time: illegal\n  --order lines: ok"), "{error}");
    assert_refused(history(2_000_000_000), "--order time: unknown\n  --order lines: ok");
    assert_eq!(from_nil(2_000_000, Some(Order::Time)).unwrap().status(), Status::Illegal);
}

#[test]
fn the_newest_record_may_come_first() {
    let text = "time,process,type,f\n2,a,ok,unlock\n2,a,invoke,unlock\n1,a,ok,lock\n1,a,invoke,lock";
    assert_eq!(report(text).status(), Status::Ok);
}

#[test]
fn a_unit_must_be_given_where_it_decides() {
    let relative = "owner,start,end,ttl\na,1000,,10s\nb,60000,,10s";
    assert_refused(relative, "--time-unit ns: illegal\n  --time-unit ms: ok");
    assert_eq!(
        try_check(relative, |options| options.time_unit = Some(Unit::Milliseconds)).unwrap().status(),
        Status::Ok
    );
    let bare = "owner,start,end,ttl\na,1741078801000,,30\nb,1741078803000,,30";
    assert_refused(bare, "--ttl-unit ms: ok\n  --ttl-unit s: illegal");
    assert_eq!(report(bare.replace("ttl", "TTL (s)")).status(), Status::Illegal);
    assert_eq!(report(bare.replace(",30", ",30000")).status(), Status::Illegal);
}

#[test]
fn pairs_are_keys_only_if_the_history_shows_it() {
    let text = "1 :invoke :write [0 1]\n1 :ok :write [0 1]\n1 :invoke :write [1 2]\n1 :ok :write [1 2]\n\
                1 :invoke :read nil\n1 :ok :read [0 1]";
    assert_refused(text, "--no-by-key: illegal\n  --by-key: ok");
    assert_eq!(report(text.replace("nil", "[0 nil]")).status(), Status::Ok);
    let cas =
        try_check("1 :invoke :cas [0 1]\n1 :ok :cas [0 1]", |options| options.initial = Some(Value::Int(0)));
    assert_eq!(cas.unwrap().status(), Status::Ok);
}

#[test]
fn every_lock_and_set_model_honours_the_key() {
    for model in ["mutex", "owner-mutex", "reentrant-mutex", "fenced-mutex", "reentrant-fenced", "lease-lock"]
    {
        for (key, status) in [("y", Status::Ok), ("x", Status::Illegal)] {
            let text = format!("owner,start_s,end_s,key,lock,token,ttl\na,1,9,x,l,1,1m\nb,3,6,{key},l,2,1m");
            let report = try_check(text, |options| {
                options.model = Some(model.to_owned());
                options.fields.push((Field::Key, "key".to_owned()));
            });
            assert_eq!(report.unwrap().status(), status, "{model}");
        }
    }
    let sets = "process,f,key,value,start,end\n1,add,x,1,0,1\n1,read,x,[1],2,3\n1,read,y,[],4,5";
    assert_eq!(report(sets).status(), Status::Ok);
}

#[test]
fn strict_nil_reads_apply_to_transactions() {
    for (key, status) in [("x", Status::Illegal), ("y", Status::Ok)] {
        let text = format!("process,f,value,start,end\n1,txn,[[:w :x 1]],0,1\n1,txn,[[:r :{key} nil]],2,3");
        assert_eq!(
            try_check(&text, |options| options.strict_nil_reads = Some(true)).unwrap().status(),
            status
        );
        assert_eq!(report(&text).notes.len(), usize::from(status == Status::Illegal));
    }
}

#[test]
fn joined_logs_in_milliseconds_do_not_pass_as_jitter() {
    let host = |name, from, to| {
        format!("0,{from},{name},invoke,lock\n1,{from},{name},ok,lock\n2,{to},{name},invoke,unlock\n")
    };
    assert_refused(
        format!("index,time,process,type,f\n{}{}", host("a", 1_000, 9_000), host("b", 3_000, 6_000)),
        "--order time: illegal",
    );
}

#[test]
fn a_column_that_may_name_the_lock_is_not_passed_over() {
    assert_refused("owner,start,end,name\na,1,5,x\nb,3,9,y", "--field lock=name: ok");
    assert_refused("owner,start,end,resource,lock_id\na,1,5,x,l\nb,3,9,y,l", "`lock` could be any of");
}
