//! `fencepost completions` and `fencepost man`: files generated from the argument definitions.

use anyhow::Context;
use clap::Command;
use clap_complete::Shell;
use clap_mangen::Man;

use super::screen::Screen;

pub(super) fn completions(mut cli: Command, shell: Shell, screen: &mut Screen) -> anyhow::Result<u8> {
    let (name, mut script) = (cli.get_name().to_owned(), Vec::new());
    clap_complete::generate(shell, &mut cli, name, &mut script);
    screen.print_verbatim(&String::from_utf8(script)?)?;
    Ok(0)
}

pub(super) fn man(mut cli: Command, name: Option<&str>, screen: &mut Screen) -> anyhow::Result<u8> {
    cli.build();
    let command = match name {
        None => &cli,
        Some(name) => cli
            .find_subcommand(name)
            .with_context(|| format!("there is no command {name:?}: `fencepost help` lists them"))?,
    };
    let mut page = Vec::new();
    Man::new(command.clone()).render(&mut page)?;
    screen.print_verbatim(&String::from_utf8(page)?)?;
    Ok(0)
}
