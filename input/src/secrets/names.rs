//! Decides from a name and a value whether the value is a secret.
//!
//! Locks have keys and tokens too, and a report is of little use without them. Those two words therefore need more
//! evidence than `password` does.

use crate::pattern::pattern;

/// The place in which a name stands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Context {
    /// A variable, flag, header or query key, where a key is usually a credential.
    Setting,
    /// A column or field, where a key usually identifies a record.
    Data,
}

/// The endings of words that mark a secret anywhere in a name, as in `PGPASSWORD` and `SECRET_KEY_BASE`.
const STRONG_ENDINGS: &str = "password passwords passwd passphrase secret secrets apikey accesskey privatekey \
                              secretkey credential credentials authorization";
/// The words that make a `key` or `token` after them a credential.
const CREDENTIAL_KINDS: &str = "access account admin api app application auth bearer client encryption hmac license \
                                master private refresh security service session shared signing subscription";
/// The words that mark a secret at the end of a name.
const WEAK_WORDS: &str = "auth bearer cookie dsn jwt pass pat pwd salt sig signature";
/// The words that mark a key or token as part of the locking protocol or of a data model.
const READABLE_KINDS: &str = "cache dedup dedupe fence fencing foreign holder idempotence idempotency idempotent job \
                              lease lock mutex owner page partition primary public queue routing sort";
/// The last words of names that describe a secret without holding it.
const DESCRIPTIONS: &str = "algorithm arn at count dir enabled endpoint expires expiry file header host id ids length \
                            method mode name path policy port prefix provider region required scheme sock timeout \
                            ttl type uri url user username version";
/// The last words that only tell several secrets of one kind apart.
const VARIANTS: &str =
    "b64 base64 dev digest hash json live new old prod production sandbox staging test value";

/// The strength of the evidence in a name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// Any value is a secret.
    Strong,
    /// A number is not, because it may be a fencing token or a count.
    Weak,
    /// The value decides, because it may be the name of a lock.
    Key,
    /// The value is a secret if it is a URL, since the path of a webhook is its credential.
    Webhook,
}

pub(super) fn can_be_secret(name: &str, context: Context) -> bool {
    evidence(name, context).is_some()
}

pub(super) fn is_secret(name: &str, context: Context, value: &str) -> bool {
    let is_number = || value.len() <= 20 && value.parse::<f64>().is_ok();
    let is_secret = match evidence(name, context) {
        None => false,
        Some(Evidence::Strong) => true,
        Some(Evidence::Weak) => !is_number() && (context == Context::Setting || !is_word(value)),
        Some(Evidence::Key) => {
            let is_bare = words(name).len() == 1;
            !(is_number() || is_record_name(value) && (is_bare || value.contains(':')))
        }
        Some(Evidence::Webhook) => value.starts_with("https://"),
    };
    is_secret && !is_placeholder(value)
}

/// Returns `true` if a secret-looking variable may instead hold the name of a key, a lock or a table.
pub(super) fn may_name_a_record(name: &str, value: &str) -> bool {
    let ends_like_a_secret = evidence(name, Context::Data).is_some();
    value.chars().all(char::is_alphabetic) && is_word(value) || is_record_name(value) && !ends_like_a_secret
}

fn evidence(name: &str, context: Context) -> Option<Evidence> {
    let has = |list: &str, word: &str| list.split(' ').any(|listed| listed == word);
    let mut words = words(name);
    while words.len() > 1
        && words.last().is_some_and(|last| has(VARIANTS, last) || last.parse::<u64>().is_ok())
    {
        words.pop();
    }
    let (last, earlier) = words.split_last()?;
    let is_strong = |word: &String| STRONG_ENDINGS.split(' ').any(|ending| word.ends_with(ending));
    let is_credential =
        |pair: &[String]| has(CREDENTIAL_KINDS, &pair[0]) && has("key keys token tokens", &pair[1]);
    // The shell's working directories.
    if ["PWD", "OLDPWD"].contains(&name) {
        None
    } else if context == Context::Setting
        && words.iter().any(|word| word == "webhook")
        && has("url webhook", last)
    {
        Some(Evidence::Webhook)
    } else if is_strong(last) {
        Some(Evidence::Strong)
    } else if has(DESCRIPTIONS, last) {
        None
    } else if words.iter().any(is_strong) || words.windows(2).any(is_credential) {
        // In data, a secret word before the end often names a feature, as in the key `password-reset:17:state`.
        let ends_name =
            words.last_chunk::<2>().is_some_and(|pair| is_credential(pair)) || has("key base", last);
        (ends_name || context == Context::Setting).then_some(Evidence::Strong)
    } else if earlier.iter().any(|word| has(READABLE_KINDS, word)) {
        None
    } else if last == "token" || last == "authtoken" || has(WEAK_WORDS, last) {
        Some(Evidence::Weak)
    } else {
        (last == "key" && context == Context::Setting).then_some(Evidence::Key)
    }
}

/// Splits `X-Api-Key`, `apiKey` or `API_KEY` into words in lower case.
pub(super) fn words(name: &str) -> Vec<String> {
    let (mut words, mut previous) = (Vec::<String>::new(), '_');
    for character in name.chars() {
        if character.is_ascii_alphanumeric() {
            if !previous.is_ascii_alphanumeric()
                || previous.is_ascii_lowercase() && character.is_ascii_uppercase()
            {
                words.push(String::new());
            }
            words.last_mut().into_iter().for_each(|word| word.push(character.to_ascii_lowercase()));
        }
        previous = character;
    }
    words
}

/// Returns `true` for a word or identifier such as `expired` or `fence_column`, which no generator would produce.
pub(super) fn is_word(value: &str) -> bool {
    pattern!(r"^(?:[A-Za-z][a-z]{0,14}(?:[_.][a-z]{1,15})*|[A-Z]{1,15})$").is_match(value)
}

/// Returns `true` for words and numbers with separators, such as `account:17`.
fn is_record_name(value: &str) -> bool {
    value.split(|character: char| !character.is_alphanumeric()).all(|part| {
        part.is_empty()
            || is_word(part.trim_end_matches(|character: char| character.is_ascii_digit()))
            || part.parse::<u64>().is_ok()
    })
}

/// Returns `true` for a value that only stands for one: a variable, a template, an SQL parameter, a constant, or a mask.
pub(super) fn is_placeholder(value: &str) -> bool {
    pattern!(
        r"^(?:|\$[A-Z0-9_]+|\$\{[A-Za-z0-9_]+\}|\$\(.*|\?|%s|<[a-z]+>|\*+|.{0,4}…",
        r"|null|NULL|None|nil|true|false|True|False|undefined)$"
    )
    .is_match(value)
        || template_length(value) == Some(value.len())
}

/// Returns the length of a template such as `{{login.token}}` at the start of `text`. Its parts must look like names,
/// because people also paste a real token between such braces.
pub(super) fn template_length(text: &str) -> Option<usize> {
    pattern!(r"^\{\{ *[A-Za-z_-]{1,20}[0-9]?(?:\.[A-Za-z_-]{0,20}[0-9]{0,2}|\[[0-9]+\])* *\}\}")
        .find(text)
        .map(|template| template.end())
}
