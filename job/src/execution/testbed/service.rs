//! Starts the two copies of a service, and seeds it or logs in as a client would.
//!
//! A job with `--request` is a web service, and an instance is one request to it. A and B each get their own
//! copy, with its own proxies, so that the gate can tell their database requests apart. The copies keep
//! running from one run to the next. The steps of `--prepare` go to the first copy, before the data is saved.

use std::rc::Rc;
use std::time::{Duration, Instant};

use fencepost_servers::process::poll;

use super::{SETUP_TIMEOUT, Testbed, overdue};
use crate::error::Error;
use crate::execution::call;
use crate::execution::client::{ending_of, excerpt_of};
use crate::execution::instance::Host;
use crate::execution::placeholder::{Identity, PreparationStep, preparation_steps};
use crate::record::{Ending, Program};
use crate::redact;
use crate::servers::tables::QueryError;
use crate::settings::{Job, Preparation, Trigger};

/// The time for which a service sleeps with only other ports open before the user is told. That is no error,
/// because it can open one for metrics long before its own.
const OTHER_PORT_WARNING_DELAY: Duration = Duration::from_secs(2);
/// The interval at which its ports are read.
const PORT_SAMPLING: Duration = Duration::from_millis(200);

/// Returns the advice for a service that listens only on the `opened` addresses.
fn port_hint(opened: &[String]) -> String {
    format!(
        "listens on {}, but not on 127.0.0.1 at the port in $PORT. Two copies run at once, so pass $PORT to its own flag or \
         variable, as in --job 'APP_PORT=$PORT ./serve'",
        opened.join(" and ")
    )
}

impl Testbed<'_> {
    /// Starts each copy that is needed and not running. Returns `true` if there was one.
    pub(super) fn start_services(&mut self) -> Result<bool, Error> {
        let mut has_started = false;
        for (client, program) in [0, self.rival()].into_iter().enumerate() {
            let (line, request) = self.program(program);
            let is_running = self.services[client].as_ref().is_some_and(|host| host.process.reap().is_none());
            if request.is_some() && !is_running {
                self.services[client] = Some(Rc::new(self.start_service(&line, client)?));
                has_started = true;
            }
        }
        Ok(has_started)
    }

    /// Starts one copy, and waits until it listens. A service that ignores `$PORT` would use up the whole
    /// timeout, so the user gets a hint once it sits idle on other ports.
    fn start_service(&mut self, line: &str, client: usize) -> Result<Host, Error> {
        let (guard, operator, earlier) = (self.guard, self.operator, self.guard.listeners());
        let (name, goal) = match self.job.is_function() {
            true => ("the interpreter", "import the function and wait for its calls"),
            false => ("the service", "listen on 127.0.0.1 at the port in $PORT"),
        };
        let service = self.spawn(name, line, client)?;
        let (mut hint, mut sampled, mut asleep) = (None, Instant::now(), Duration::ZERO);
        // A second copy of the same command, or one that is restarted for a fix, would only repeat the
        // warning.
        let is_first_start = self.patch.is_none() && (client == 0 || line != self.job.command);
        let is_in_time = self.wait_for(&service, self.job.timeout, || {
            if sampled.elapsed() > PORT_SAMPLING && hint.is_none() {
                let listeners = guard.listeners();
                let opened: Vec<String> = listeners
                    .iter()
                    .filter(|address| !earlier.contains(address))
                    .map(ToString::to_string)
                    .collect();
                if !opened.is_empty() && !service.process.is_busy() {
                    asleep += PORT_SAMPLING;
                }
                sampled = Instant::now();
                hint = (asleep > OTHER_PORT_WARNING_DELAY).then(|| port_hint(&opened));
                if let Some(hint) = hint.as_ref().filter(|_| is_first_start) {
                    (operator.warn)(&format!("the service {hint}. Waiting until --timeout; Ctrl-C stops."));
                }
            }
            service.is_listening()
        })?;
        match service.process.reap() {
            Some(_) if self.job.is_function() => Err(service
                .process
                .fail("has exited without importing the function. With --call, --job must name no script")
                .into()),
            Some(_) => Err(service.process.fail(&format!("has exited, but should {goal}")).into()),
            None if is_in_time => Ok(service),
            None => {
                Err(service.process.fail(&hint.unwrap_or_else(|| overdue(goal, self.job.timeout))).into())
            }
        }
    }

    /// Starts the services, and runs the steps of the preparation.
    pub(super) fn run_steps(&mut self) -> Result<(), Error> {
        // Functions prepare the data in a process of their own, so that no instance inherits what they leave in
        // memory. A web service gets the steps itself, and may create its tables when it starts.
        match self.job.steps().find_map(Preparation::trigger) {
            Some(first) if first.is_call() => {
                let line = call::command(&self.identities[0].command(&self.job.command), Some(first));
                self.services[0] = Some(Rc::new(self.start_service(&line, 0)?));
                self.prepare_service()?;
                self.discard_service(0);
                self.servers.end_sessions(None);
                self.start_services().map(drop)
            }
            _ => self.start_services().and_then(|_| self.prepare_service()),
        }
    }

    fn prepare_service(&mut self) -> Result<(), Error> {
        self.identities.iter_mut().for_each(Identity::log_out);
        let numbers = usize::from(self.job.setup_step.is_none())..;
        for (number, PreparationStep { preparation, is_personal }) in numbers.zip(preparation_steps(self.job))
        {
            for instance in 0..=usize::from(is_personal) {
                let result = match preparation {
                    _ if self.is_stopped() => return Err(Error::Interrupted),
                    Preparation::Sql(sql) => self.run_sql(sql, instance),
                    Preparation::Request(name, request) => {
                        self.call(name.as_ref(), request, instance, is_personal)
                    }
                };
                let step =
                    if number == 0 { "--setup".to_owned() } else { format!("step {number} of --prepare") };
                let whose = if instance > 0 { " for the second instance" } else { "" };
                result.map_err(|problem| match self.is_stopped() {
                    true => Error::Interrupted,
                    false => Error::Refused(format!("{step}{whose}: {problem}")),
                })?;
            }
        }
        Ok(())
    }

    /// Runs an SQL step. The error has the problem, and on a second line the advice.
    fn run_sql(&mut self, template: &str, instance: usize) -> Result<(), String> {
        let sql = self.identities[instance].fill(template, self.job, &|value| value.replace('\'', "''"))?;
        let tables = self.servers.tables.as_mut().ok_or("SQL needs a database\ninstall its server")?;
        match tables.dialect.query_as_user(&sql, false) {
            Ok(_) => Ok(()),
            Err(QueryError::Locked) => {
                Err("the service holds a lock that it needs\nmove the SQL to --schema".to_owned())
            }
            Err(QueryError::Other(message)) => Err(format!("{message}\ncorrect the SQL")),
        }
    }

    /// Sends a request step, and remembers its response. The error has the problem, and then the advice.
    fn call(
        &mut self,
        name: Option<&String>,
        template: &Trigger,
        instance: usize,
        is_personal: bool,
    ) -> Result<(), String> {
        let request = self.identities[instance].request(template, self.job, true)?;
        redact::learn_request(&request, self.secrets);
        let service = self.services.iter().flatten().next().ok_or("there is no service\nadd --request")?;
        let (is_call, start) = (request.is_call(), service.process.tail.total());
        let limit = if is_call { self.job.timeout.max(SETUP_TIMEOUT) } else { self.job.timeout };
        // The wait for the response must not keep the user from stopping the audit.
        let pending = service.trigger(request).map_err(|error| error.to_string())?;
        poll(limit, || pending.get().is_some() || self.is_stopped());
        let response = pending.get().cloned().flatten();
        if let Some(response) = &response {
            redact::learn_response(response, self.secrets);
        }
        let response = match response {
            Some(response) if ending_of(Some(&response)).is_success() => response,
            failed => {
                let result = failed
                    .as_ref()
                    .map(|response| excerpt_of(response, is_call, self.secrets))
                    .unwrap_or("no response".to_owned());
                let advice = match ending_of(failed.as_ref()) {
                    Ending::Responded(Some(..500)) => {
                        "correct the request, or add the steps that it needs".to_owned()
                    }
                    _ if is_call => {
                        call::await_output(&service.process.tail, start);
                        format!("its output ends with:\n{}", service.output(start).join("\n"))
                    }
                    _ => format!("the service's output ends with:\n{}", service.output(0).join("\n")),
                };
                return Err(format!("{} got {result}\n{advice}", template.name()));
            }
        };
        // A step that runs once, such as a shared login, runs as the first instance and serves the second
        // too.
        if !is_personal {
            let shares_session = self.identities[1].has_cookies_of(&self.identities[0]);
            self.identities[1].receive(name, &response, shares_session);
        }
        self.identities[instance].receive(name, &response, true);
        Ok(())
    }

    /// Returns `true` if the placeholders or the cookies make a command or a request differ between the
    /// instances.
    pub(crate) fn has_distinct_instances(&self) -> bool {
        let Job { command, rival, request, rival_request, .. } = self.job;
        let [first, second] = &self.identities;
        let differs =
            |request| first.request(request, self.job, false) != second.request(request, self.job, false);
        rival.iter().chain([command]).any(|line| first.command(line) != second.command(line))
            || request.iter().chain(rival_request).any(differs)
    }

    /// Completes the request that triggers a program.
    pub(crate) fn request_of(&mut self, program: Program, template: &Trigger) -> Result<Trigger, Error> {
        let request = self.identity(program).request(template, self.job, false).map_err(Error::Refused)?;
        redact::learn_request(&request, self.secrets);
        Ok(request)
    }
}
