//! Gives each instance its own values for the placeholders in its requests, and its own cookies.
//!
//! That lets two different users race. The testbed keeps an [`Identity`] for each instance, which remembers
//! the responses to the steps of `--prepare` and fills in later requests:
//!
//! ```text
//! step      login = POST /login {"user": "buyer{{instance}}"}     sent as buyer1, and again as buyer2
//! header    Authorization: Bearer {{login.token}}                 each instance gets its own token
//! ```
//!
//! A value is escaped to suit its place, so that it stays one value in a URL, in JSON or in a header.

use std::collections::BTreeMap;

use fencepost_input::pattern::pattern;
use fencepost_servers::wire::http::Parsed;
use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::client::header_name;
use crate::servers::endpoint::random_uuid;
use crate::settings::{Job, Preparation, Setting, Trigger, fill_placeholders};

/// The placeholders that differ between the instances by themselves.
const BUILT_IN: [&str; 2] = ["instance", "uuid"];
/// The most names that the error about an unknown placeholder offers instead.
const SUGGESTIONS_MAX: usize = 20;
/// The characters that are percent-encoded in a path or a form. A `/` stays, so that a value can be several
/// segments.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/');

/// The characters that are percent-encoded in a link, which has its own query and its own encoding.
const NOT_IN_LINK: &AsciiSet = &CONTROLS.add(b' ');

/// Returns the path and the query of a link, such as a `Location` header. Its host is dropped, because each
/// instance has its own copy of the service.
fn path_of_link(link: &str) -> String {
    let path = pattern!(r"(?is)^(?:https?:)?//[^/?#]*/?").replace(link, "/");
    utf8_percent_encode(path.split('#').next().unwrap_or_default(), NOT_IN_LINK).to_string()
}

/// Returns the first part of each placeholder in a text, such as `login` for `{{login.token}}`.
fn sources(text: &str) -> Vec<String> {
    let mut names = Vec::new();
    fill_placeholders(text, |name| {
        names.extend(name.split(['.', '[']).next().map(str::to_owned));
        None
    });
    names
}

/// Returns `true` if a text has a placeholder whose first part is one of the `names`.
fn uses(text: &str, names: &[&str]) -> bool {
    sources(text).iter().any(|source| names.contains(&source.as_str()))
}

/// A step of `--prepare`.
pub(crate) struct PreparationStep<'j> {
    pub(crate) preparation: &'j Preparation,
    /// Whether it runs once for each instance, because it uses a built-in placeholder or the response to
    /// another such step. Any other step runs once.
    pub(crate) is_personal: bool,
}

/// Returns the steps of the preparation, in order.
pub(crate) fn preparation_steps(job: &Job) -> Vec<PreparationStep<'_>> {
    let (mut personal, mut steps) = (BUILT_IN.to_vec(), Vec::new());
    for step in job.steps() {
        let is_personal = uses(&step.to_string(), &personal);
        if let (Preparation::Request(Some(name), _), true) = (step, is_personal) {
            personal.push(name);
        }
        steps.push(PreparationStep { preparation: step, is_personal });
    }
    steps
}

/// Returns `true` if the two instances can get different values.
pub(crate) fn has_placeholders(job: &Job) -> bool {
    let settings = [
        Setting::Job,
        Setting::Call,
        Setting::Setup,
        Setting::Rival,
        Setting::Request,
        Setting::RivalRequest,
        Setting::Header,
        Setting::Prepare,
    ];
    // A setup command runs once, as it is.
    let is_filled = |setting: &Setting| *setting != Setting::Setup || job.setup.is_none();
    settings
        .into_iter()
        .filter(is_filled)
        .flat_map(|setting| job.values(setting))
        .any(|text| uses(&text, &BUILT_IN))
}

/// The values and the session of one instance, as a client of a service.
#[derive(Clone)]
pub(crate) struct Identity {
    /// The value of `{{instance}}`: 1 or 2.
    number: usize,
    uuid: String,
    /// The responses to the steps that have a name.
    responses: BTreeMap<String, Parsed>,
    cookies: BTreeMap<String, String>,
}

/// Looks up a path such as `items.0.id`, `header.location` or `cookie.session`. An empty one is the whole
/// body.
fn value_in(response: &Parsed, path: &str) -> Option<String> {
    let pointer: String =
        path.split(['.', '[', ']']).filter(|part| !part.is_empty()).map(|part| format!("/{part}")).collect();
    // A field of the body takes precedence over a header or a cookie.
    match (response.body.pointer(&pointer), path.split_once('.')) {
        (Some(Value::String(text)), _) => Some(text.clone()),
        _ if path.is_empty() => Some(response.text.trim().to_owned()),
        (Some(value), _) => (!value.is_null()).then(|| value.to_string()),
        (_, Some(("header", name))) => response
            .headers
            .iter()
            .find(|(own, _)| own.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.clone()),
        (_, Some(("cookie", name))) => {
            response.cookies().find(|(own, _)| *own == name).map(|(_, value)| value.to_owned())
        }
        _ => None,
    }
}

/// Returns the paths of the values in some JSON, for an error message. Unlike the values, they are no
/// secrets.
fn paths_in(value: &Value, path: &str) -> Vec<String> {
    match value {
        Value::Object(fields) => {
            fields.iter().flat_map(|(name, field)| paths_in(field, &format!("{path}.{name}"))).collect()
        }
        Value::Array(items) => {
            items.iter().take(1).flat_map(|item| paths_in(item, &format!("{path}.0"))).collect()
        }
        _ => vec![path.to_owned()],
    }
}

impl Identity {
    pub(crate) fn new(number: usize) -> Identity {
        Identity { number, uuid: random_uuid(), responses: BTreeMap::new(), cookies: BTreeMap::new() }
    }

    /// Forgets the responses and the cookies, before the preparation runs again.
    pub(crate) fn log_out(&mut self) {
        (self.responses, self.cookies) = Default::default();
    }

    /// Remembers a response under the `name` of its step. `takes_cookies` is `false` for a response to the
    /// other instance while the two have different sessions, because its cookies would merge them.
    pub(crate) fn receive(&mut self, name: Option<&String>, response: &Parsed, takes_cookies: bool) {
        let cookies = response.cookies().filter(|_| takes_cookies);
        self.cookies.extend(cookies.map(|(name, value)| (name.to_owned(), value.to_owned())));
        self.responses.extend(name.map(|name| (name.clone(), response.clone())));
    }

    pub(crate) fn has_cookies_of(&self, other: &Identity) -> bool {
        self.cookies == other.cookies
    }

    fn built_in(&self, name: &str) -> Option<String> {
        BUILT_IN
            .into_iter()
            .zip([self.number.to_string(), self.uuid.clone()])
            .find(|(own, _)| *own == name)
            .map(|(_, value)| value)
    }

    /// Fills in a shell command. It gets no value from a response, which a shell could take for code.
    pub(crate) fn command(&self, line: &str) -> String {
        fill_placeholders(line, |name| self.built_in(name))
    }

    /// Fills in a text, passing each value through `escape`. The error names a placeholder without a value,
    /// and on a second line those that are available.
    pub(crate) fn fill(
        &self,
        text: &str,
        job: &Job,
        escape: &dyn Fn(&str) -> String,
    ) -> Result<String, String> {
        let mut problem = None;
        let filled = fill_placeholders(text, |name| {
            let (source, path) = name.split_at(name.find(['.', '[']).unwrap_or(name.len()));
            let response = self.responses.get(source);
            let value = self.built_in(name).or_else(|| value_in(response?, path.trim_start_matches('.')));
            // Without any preparation, braces can only be the request's own data.
            if value.is_none() && job.steps().next().is_some() {
                let known = match response {
                    Some(response) => paths_in(&response.body, source),
                    None => BUILT_IN
                        .map(str::to_owned)
                        .into_iter()
                        .chain(self.responses.keys().cloned())
                        .collect(),
                };
                let advice = match known.len().min(SUGGESTIONS_MAX) {
                    0 => format!(
                        "the result of {source} has no fields; if it is an ORM's object, return a dictionary"
                    ),
                    count => format!("available: {}", known[..count].join(", ")),
                };
                problem = Some(format!("the placeholder {{{{{name}}}}} has no value\n{advice}"));
            }
            value.map(|value| escape(&value))
        });
        problem.map_or(Ok(filled), Err)
    }

    /// Fills in a request, and adds the headers of `--header` and the cookies.
    ///
    /// A step of the preparation lacks the shared headers that have no value yet. It also lacks those with a
    /// built-in placeholder, because it would use up the instance's idempotency key.
    pub(crate) fn request(
        &self,
        template: &Trigger,
        job: &Job,
        is_preparation: bool,
    ) -> Result<Trigger, String> {
        let in_header = |line: &String| self.fill(line, job, &|value| value.replace(char::is_control, " "));
        let in_url = |value: &str| utf8_percent_encode(value, RESERVED).to_string();
        let in_json = |value: &str| {
            let quoted = Value::from(value).to_string();
            quoted[1..quoted.len() - 1].to_owned()
        };
        let shared = job.headers.iter().filter(|line| {
            template.headers.iter().all(|own| header_name(own) != header_name(line))
                && !(is_preparation && (uses(line, &BUILT_IN) || in_header(line).is_err()))
        });
        let mut headers: Vec<String> =
            shared.chain(&template.headers).map(in_header).collect::<Result<_, _>>()?;
        if !self.cookies.is_empty() && headers.iter().all(|line| header_name(line) != "cookie") {
            let pairs: Vec<String> =
                self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
            headers.push(format!("Cookie: {}", pairs.join("; ")));
        }
        let link = pattern!(r"^\{\{.*?\}\}").find(&template.path).map_or("", |found| found.as_str());
        let path =
            self.fill(link, job, &path_of_link)? + &self.fill(&template.path[link.len()..], job, &in_url)?;
        if !path.starts_with('/') && !template.is_call() {
            return Err(format!(
                "{link} begins a path, but its value is neither a URL nor a path that begins with /\n\
                 write the start of the path before it"
            ));
        }
        Ok(Trigger {
            method: template.method.clone(),
            language: template.language,
            path,
            headers,
            body: self.fill(
                &template.body,
                job,
                if template.body.starts_with(['{', '[']) { &in_json } else { &in_url },
            )?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job() -> Job {
        let mut job = Job::default();
        for step in ["POST /shops", "login = POST /login u={{instance}}", "POST /carts/{{login.ids.0}}"] {
            job.set(Setting::Prepare, step).unwrap();
        }
        job.headers = ["X-Name: {{login.name}}", "X-Key: k{{instance}}"].map(str::to_owned).to_vec();
        job
    }

    #[test]
    fn a_step_runs_for_each_instance_if_it_uses_a_value_of_one() {
        let is_personal: Vec<bool> = preparation_steps(&job()).iter().map(|step| step.is_personal).collect();
        assert_eq!(is_personal, [false, true, true]);
    }

    #[test]
    fn a_link_at_the_start_of_a_path_keeps_its_query_and_loses_its_host() {
        for (link, expected) in [
            ("/items/7", Some("/items/7")),
            ("http://127.0.0.1:8000/items/a%20b?v=1&w=2#top", Some("/items/a%20b?v=1&w=2")),
            ("//shop.example", Some("/")),
            ("/a b\r\nX: é", Some("/a%20b%0D%0AX:%20%C3%A9")),
            ("items/7", None),
        ] {
            let (mut identity, headers) = (Identity::new(1), vec![("location".into(), link.into())]);
            identity.receive(Some(&"item".to_owned()), &Parsed { headers, ..Parsed::default() }, true);
            let request = identity.request(&"GET {{item.header.location}}".parse().unwrap(), &job(), true);
            assert_eq!(request.ok().map(|request| request.path).as_deref(), expected);
        }
    }

    #[test]
    fn a_value_stays_text_wherever_it_goes() {
        let mut identity = Identity::new(2);
        let fill = |identity: &Identity, text: &str, is_step| {
            identity.request(&text.parse().unwrap(), &job(), is_step)
        };
        assert_eq!(fill(&identity, "POST /login", true).unwrap().headers, [""; 0]);
        let (body, headers) = (
            serde_json::json!({"name": "a\"&\n", "ids": [7]}),
            vec![("set-cookie".into(), "s=1; Path=/".into())],
        );
        identity.receive(Some(&"login".to_owned()), &Parsed { body, headers, ..Parsed::default() }, true);
        assert_eq!(
            fill(
                &identity,
                r#"PUT /{{login.ids[0]}}?n={{login.name}} ["{{login.name}}", {{login.cookie.s}}]"#,
                false
            )
            .unwrap()
            .to_string(),
            "PUT /7?n=a%22%26%0A\nX-Name: a\"& \nX-Key: k2\nCookie: s=1\n\n[\"a\\\"&\\n\", 1]"
        );
        assert!(fill(&identity, "GET /{{login.id}}", false).unwrap_err().contains("login.ids.0"));
    }
}
