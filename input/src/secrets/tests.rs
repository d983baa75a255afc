use proptest::prelude::*;

use super::*;

#[test]
fn different_secrets_among_compared_values_get_different_masks() {
    let redacted = |values: &[(&str, &str)]| {
        let mut texts = Vec::from_iter(values.iter().map(|(_, text)| text.to_string()));
        let names = values.iter().map(|(name, _)| name.to_string());
        Secrets::default().redact_numbered(names.zip(&mut texts).collect());
        texts
    };
    let values =
        [("api_key", "Zq7x9Lm2"), ("api_key", "Hq4Zt8Wm"), ("", "SET password='Zq7x9Lm2'"), ("n", "7")];
    assert_eq!(redacted(&values), ["***#1", "***#2", "SET password='***#1'", "7"]);
    assert_eq!(redacted(&values[1..2]), ["***"]);
}

fn knowing(settings: &[(&str, &str)]) -> Secrets {
    let mut secrets = Secrets::default();
    secrets
        .learn_settings(&Vec::from_iter(settings.iter().map(|&(name, value)| (name.into(), value.into()))));
    secrets
}

#[test]
fn a_name_a_place_or_a_form_gives_a_secret_away() {
    for template in [
        "PAYMENT_API_KEY=§ ./job",
        "PGPASSWORD='§' psql",
        "STRIPE_KEY=\"§\" ./job",
        "SECRET_KEY_BASE=§; rails",
        "GITHUB_TOKEN_2=§",
        "./job --api-key § --dry-run",
        "./job --token=§",
        "java -Dspring.datasource.password=§ -jar job.jar",
        "curl -u alice:§ host",
        "['curl', '-u', 'alice:§', 'host']",
        r#"{"url":"postgres:\/\/app:§@db\/app"}"#,
        "curl -H 'X-Api-Key: §' host",
        "X-Auth-Token:§",
        "Authorization: Bearer §",
        "authorization: Basic §",
        "Cookie: §",
        "POST /charges?amount=3&api_key=§&id=7",
        "GET /maps?key=§",
        "user[password]=§&remember=1",
        r#"{"amount": 3, "clientSecret": "§", "id": 7}"#,
        r#"{"token":"§"}"#,
        r#"{"credentials": {§}, "id": 7}"#,
        r#"SET job "{\"access_token\": \"§\"}""#,
        "{'Authorization': 'Bearer §'}",
        "{ apiKey: '§' }",
        "level=info password=§ lock=a",
        "host=db password=§ dbname=app",
        "Server=db;Pwd=§;",
        r#"UPDATE users SET "api_key" = '§' WHERE id = 1"#,
        "postgres://app:§@db:5432/app?owner=a@b",
        "redis://:§@cache",
        "redis://§@cache:6379",
        "smtp://billing@shop.example:§@mail:587",
        "nats://a:§@one:4222,nats://a:§@two:4222",
        "${SCHEME}://app:§@db",
        "['redis://:§@cache','a@b']",
        "DETAIL:  Key (api_key)=(§) already exists.",
        "Key (tenant, \"accessToken\")=(§) is not present in table \"keys\".",
        "Duplicate entry '§' for key 'users.api_key'",
        "CONTEXT:  COPY users, line 1: \"§\"\nnext",
        "app:§@tcp(db:3306)/app",
        "rejected Bearer §",
        "XADD events 1-1 api_key § id 7",
        "['tool', '--password', '§', '--fast']",
        "SET password=crypt('§'), id = 7",
        r#"WHERE "api_key" IN ('§') AND id = 'a1'"#,
        "COOKIE=§ ./job",
        "WHERE password::text = '§'",
        r#"1.5 [0 127.0.0.1:1] "AUTH" "§""#,
        "command failed: AUTH default §",
        r#"1.5 [0 127.0.0.1:1] "HSET" "user:1" "password" "§""#,
    ] {
        let redacted = Secrets::default().redact(&template.replace('§', "Zq7-x9Lm2Pw"));
        assert_eq!(redacted, template.replace('§', MASK));
    }
    for (text, expected) in [
        ("https://a:p@ss/w0rd@host/", "https://a:***@host/"),
        ("password = 'it''s me' AND id = 1", "password = '***' AND id = 1"),
        (r#"{"password": "cut of…"#, r#"{"password": "***"#),
        ("postgres://app:12/ab@db/app", "postgres://app:***@db/app"),
        ("postgres://app:Nd3g'Qi8@db/app", "postgres://app:***@db/app"),
        ("Failing row contains (1, null, Zq7x9Lm2).", "Failing row contains (***)."),
        ("Failing row contains (1, Paid (late)., Zq7x9Lm2).\nf().", "Failing row contains (***).\nf()."),
        ("Failing row contains (1, two\nlines, Zq7x9Lm2).", "Failing row contains (***)."),
        ("Failing row contains (1, Zq7x…\nnext", "Failing row contains (***\nnext"),
        ("clickhouse://app:12/ab@db", "clickhouse://app:***@db"),
        ("curl -u 'alice:two words' host", "curl -u 'alice:***' host"),
        ("credentials: {\n a: [1],\n b: 'Zq7}x9'\n},\nid: [7]", "credentials: {***},\nid: [7]"),
        ("rediss://:/Zq7x9L=@cache", "rediss://:***@cache"),
        ("amqp://guest:Zq7x9L…", "amqp://guest:***…"),
        (r"amqp:\/\/guest:Zq7\/x9L...", r"amqp:\/\/guest:***..."),
        ("redis://u:12;a=Zq7x9@cache", "redis://u:***@cache"),
        ("redis://u:p@Zq7;a=x9@cache", "redis://u:***@cache"),
        ("http://u:12,Zq7/x9@shop", "http://u:***@shop"),
        ("SET k sk_test_00000000aaaa", "SET k ***"),
        ("api_key in ('Zq7x9L', 'Hv81nQ') OR a = 'b'", "api_key in ('***') OR a = 'b'"),
        ("--password 1234", "--password ***"),
        ("SLACK_WEBHOOK_URL=https://hooks.example/T0/x ./job", "SLACK_WEBHOOK_URL=*** ./job"),
    ] {
        assert_eq!(Secrets::default().redact(text), expected);
    }
}

#[test]
fn a_long_random_segment_of_a_url_is_masked() {
    let tokens = [
        "AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw",
        "Kq7Wm2Zr9Tx4Vb6Ny3Hs8LpD",
        "3d89bb7572e0fb30d8128367b3b1b44f",
        "xk3jd8wq1pnm7rt5yb9fgh2cze",
        "Zr9_x4Vb6Ny3-Hs8Kq7Wm2Tx-uJ4nB0aQe_Lp5Dd1Gf",
    ];
    for template in [
        "POST /bot123456:§/sendMessage text=hello",
        "GET /bot123456%3A§/getMe?offset=1",
        "https://hooks.slack.com/services/T024BE7LD/B01C2DE3F4G/§",
        "curl -d hi 'discord.com/api/webhooks/123456789012345678/§?wait=true'",
        r#"{"to":"http:\/\/127.0.0.1:7001\/feeds\/§.json"}"#,
        "Max retries exceeded with url: /v3/§ (Caused by a timeout)",
        "curl \"${CHAT_URL}/§\"",
        "--request /cron/§: no method",
        "Started POST \"/cron/§\" for 127.0.0.1",
    ] {
        for token in tokens {
            assert_eq!(Secrets::default().redact(&template.replace('§', token)), template.replace('§', MASK));
        }
    }
    for (text, expected) in [
        ("POST /bot/v2/hook/7f3a9c1e-52b4-4d08-a6e1-0c9b7d2f4e83", "POST /bot/v2/hook/***"),
        ("POST /hooks/Kq7Wm2Zr9…", "POST /hooks/***…"),
    ] {
        assert_eq!(Secrets::default().redact(text), expected);
    }
    let mut texts =
        ["refused Kq7Wm2Zr9Tx4Vb6Ny3Hs8", "POST /bot-Kq7Wm2Zr9Tx4Vb6Ny3Hs8/send"].map(str::to_owned);
    Secrets::default().redact_all(texts.iter_mut().collect());
    assert_eq!(texts, ["refused ***", "POST /***/send"]);
}

#[test]
fn ordinary_paths_and_those_of_files_stay_readable() {
    for text in [
        "POST /v1/customers/cus_NffrFeUfNV2Hib/invoices/invoice-2024-a8b1c2d3e4",
        "PUT /orders/7f3a9c1e-52b4-4d08-a6e1-0c9b7d2f4e83/items/12345678901234567890123",
        "GET /blog/how-to-do-distributed-locking-in-2016/k8s-e2e-us-east-1a-v2-i18n-s3",
        "POST /rpc/getOAuth2AccessTokenV2/listPaymentMethodsByIdV2/MONTHLY_INVOICE_RUN_2024Q1",
        "https://shop.example/exports/2024-01-15T103000Z-report.csv/Rechtsschutzversicherung",
        "GET /wiki/%D0%91%D0%BB%D0%BE%D0%BA%D0%B8%D1%80%D0%BE%D0%B2%D0%BA%D0%B0",
        "python3 /nix/store/xk3jd8wq1pnm7rt5yb9fgh2cze0a4s6v-job/job.py",
        "at file:///builds/3d89bb7572e0fb30d8128367b3b1b44f/job.mjs:7",
        "acquired /locks/3d89bb7572e0fb30d8128367b3b1b44f",
    ] {
        assert_eq!(Secrets::default().redact(text), text);
    }
}

#[test]
fn a_value_within_a_multiline_secret_is_also_masked_outside_it() {
    let text = "credentials: {\n password: 'Zq7x9Lm2'\n}\nrefused Zq7x9Lm2";
    assert_eq!(Secrets::redact_multiline(text), "credentials: {***}\nrefused ***");
}

#[test]
fn lock_names_ids_and_idempotency_keys_stay_readable() {
    for text in [
        "SET token:refresh:17 9f8e7d6c5b4a NX PX 30000",
        "GET password-reset:17:state",
        "POST /charges {} (Idempotency-Key: 7f3a9c1e-order-17)",
        r#"{"idempotency_key": "a81Xk2Lp", "key": "a81Xk2Lp", "lockToken": "a81Xk2Lp", "token": 33}"#,
        r#"{"order_id": "ord_9Xk2Lp81", "secret_id": "s81Xk2Lp", "max_tokens": 100}"#,
        "UPDATE leases SET token = token + 1, password = crypt($1), api_key = $2 WHERE key = 'a81Xk2Lp'",
        "acquired key=orders:17 token=42",
        "LOCK_KEY=billing-v2 BILLING_KEY=lock:billing:7 TOKEN_TTL=30s KEY_FILE=./a1.pem ./job --key account-1",
        "API_KEY=$API_KEY TOKEN=\"${CI_TOKEN}\" SECRET=$(cat file) ./job --no-auth --fast",
        "Key (idempotency_key)=(Zq7x9Lm2) already exists. Duplicate entry 'Zq7x9Lm2' for key 'tokens.PRIMARY'",
        "VALUES ('http://shop:8080','a@b')",
        "http://127.0.0.1:8080/users/a@b postgres://app@db:5432/app docker run -u 1000:1000",
        "http://[::1]:8080/a@b postgres://app@one:5432,two:5432/app?owner=a@b mysql://root:@db",
        "Basic validation failed: invalid token: expired",
        "PWD=/srv/app",
        "named by LEDGER_DSN in .env",
        "./job --no-auth orders --by-key totals",
        "SET lock:token 9f8e7d6c5b4a NX; EXPIRE password 300000; DEL password user:17",
        "INSERT INTO users (password, api_key, id1) SELECT 1 WHERE token IN (SELECT token2 FROM t)",
    ] {
        assert_eq!(Secrets::default().redact(text), text);
    }
}

#[test]
fn a_template_stays_readable_unless_it_is_part_of_a_secret() {
    for context in [
        "Authorization: Bearer §",
        "X-Api-Key: §",
        "GET /?token=§&id=7",
        r#"{"token": "§"}"#,
        r#"{"token": §}"#,
    ] {
        for template in ["{{login.token}}", "{{ login }}", "{{user2.keys[0].apiKey}}", "{{login.data.0}}"] {
            let text = context.replace('§', template);
            assert_eq!(knowing(&[("X-Api-Key", template)]).redact(&text), text);
        }
        for secret in ["Zq7x9L{{instance}}", "{{instance}}Zq7x9L", "Zq7{{ uuid }}x9L"] {
            assert_eq!(Secrets::default().redact(&context.replace('§', secret)), context.replace('§', MASK));
        }
        assert!(!Secrets::default().redact(&context.replace('§', "{{Zq7x9L}}")).contains("Zq7x9L"));
    }
}

#[test]
fn a_known_value_is_masked_however_it_is_spelt() {
    let secrets = knowing(&[("MAIL_PASSWORD", "Zq7/x9 L'm\"2Pé"), ("QUEUE_URL", "amqp://a:Hv81nQ4t@host")]);
    for (text, expected) in [
        ("SET a Zq7/x9 L'm\"2Pé NX", "SET a *** NX"),
        ("?p=Zq7%2Fx9+L%27m%222P%C3%A9&b", "?p=***&b"),
        (r#"["Zq7\/x9 L'm\"2P\u00e9"]"#, r#"["***"]"#),
        ("VALUES ('Zq7/x9 L''m\"2Pé')", "VALUES ('***')"),
        ("a Zq7/x…m\"2Pé b", "a ***…*** b"),
        ("LINE 1: ...81nQ4t', 'Hv81n...", "LINE 1: ...***', '***..."),
        ("login with Hv81nQ4t failed", "login with *** failed"),
    ] {
        assert_eq!(secrets.redact(text), expected);
    }
}

#[test]
fn a_password_that_is_also_a_public_name_is_masked_only_beside_its_own() {
    let secrets = knowing(&[("DB_NAME", "billing"), ("DB_PASSWORD", "billing"), ("PASS", "swordfish")]);
    assert_eq!(secrets.redact("lock:billing swordfish password=billing"), "lock:billing *** password=***");
}

#[test]
fn a_part_of_a_list_and_a_decoded_password_are_known() {
    let secrets = knowing(&[("API_KEYS", "Zq7x9Lm2,Hv81nQ4t"), ("CACHE", "redis://:Tk3p%40ss@cache")]);
    assert_eq!(secrets.redact("SET a Hv81nQ4t Tk3p@ss"), "SET a *** ***");
}

#[test]
fn a_doubtful_value_stays_readable_if_the_job_names_a_record_after_it() {
    let mut secrets = knowing(&[
        ("LEADER_KEY", "nightly_leader"),
        ("DB_PASSWORD", "billing"),
        ("API_KEY", "test-key-one"),
        ("STRIPE_KEY", "Zq7x9Lm2"),
    ]);
    let names = "nightly_leader billing:run rate:test-key-one rate:Zq7x9Lm2";
    assert_eq!(secrets.redact(&format!("billing.py {names}")), "billing.py *** ***:run rate:*** rate:***");
    secrets.keep_readable(names.split(' ').map(str::to_owned).collect());
    assert_eq!(secrets.redact(names), "nightly_leader billing:run rate:*** rate:***");
}

#[test]
fn a_later_text_reveals_the_secret_of_an_earlier_one() {
    let mut texts = ["unknown key Zq7x9Lm2", "GET /?api_key=Zq7x9Lm2"].map(str::to_owned);
    Secrets::default().redact_all(texts.iter_mut().collect());
    assert_eq!(texts, ["unknown key ***", "GET /?api_key=***"]);
}

#[test]
fn each_secret_of_a_command_gets_one_variable() {
    let secrets = Secrets::default();
    let mut placeholders = Placeholders::new(&secrets, |text| format!("'{text}'"));
    let quoted = ["A_SECRET=x1 ./job --a-secret y2", "X-Auth: x1", "plain"]
        .map(|argument| placeholders.quote(argument));
    assert_eq!(
        quoted,
        [r#"'A_SECRET='"$A_SECRET"' ./job --a-secret '"$A_SECRET_2""#, r#"'X-Auth: '"$A_SECRET""#, "'plain'"]
    );
    assert_eq!(placeholders.names(), ["A_SECRET", "A_SECRET_2"]);
}

proptest! {
    #[test]
    fn no_punctuation_ends_the_password_of_a_url(password in "[a1][a1@/?#,;:!&%]{0,8}") {
        let redacted = Secrets::default().redact(&format!("postgres://app:{password}@db:7001/app?owner=a@b"));
        prop_assume!(!password.contains("://"));
        prop_assert_eq!(redacted, "postgres://app:***@db:7001/app?owner=a@b");
    }

    #[test]
    fn a_password_is_masked_wherever_a_standard_parser_finds_one(
        scheme in "https|redis|jdbc:mysql",
        password in "[a1](;a=|[a1@,;=:!&%+()*~]){0,8}",
    ) {
        let redacted = Secrets::default().redact(&format!("{scheme}://app:{password}@db:7001/app?owner=a@b"));
        prop_assert_eq!(redacted, format!("{scheme}://app:***@db:7001/app?owner=a@b"));
    }

    #[test]
    fn no_surrounding_text_hides_a_known_value(
        before in r#"(password|Authorization|[ =:'"\\{é…%@/\n-]|a){0,8}"#,
        value in "[A-Z][0-9][!-~]{6,12}",
        after in r#"(token|[ =:'"\\}é…@\n]|a){0,8}"#,
    ) {
        let redacted = knowing(&[("API_KEY", &value)]).redact(&format!("{before}{value}{after}"));
        prop_assert!(!redacted.contains(&value) && redacted.contains(MASK), "{redacted}");
    }
}

#[test]
fn a_stored_setting_is_masked_in_any_layout() {
    for row in [
        &["MAIL_KEY", "Zq7x9Lm2"][..],
        &["smtp_password", "string", "Zq7x9Lm2"],
        &["hook_secret", "\"Zq7x9Lm2\""],
        &["smtp", r#"{"password": "Zq7x9Lm2"}"#],
        &["mailer", "smtp://app:Zq7x9Lm2@localhost"],
    ] {
        let mut secrets = Secrets::default();
        secrets.learn_row(&Vec::from_iter(row.iter().map(ToString::to_string)));
        assert_eq!(secrets.redact("the string Zq7x9Lm2"), "the string ***", "{row:?}");
    }
}
