//! Follows the steps and runs the commands that the tools print, word for word.

use std::path::{Path, PathBuf};

use anyhow::Context;

use super::Operator;
use super::tally::Check;
use super::waiting::expect;
use crate::injector::RunResult;

/// Returns the nodes in a list such as `n2, n3`, up to the first other word.
pub fn nodes_in(text: &str) -> Vec<usize> {
    let number = |word: &str| word.trim_end_matches(',').strip_prefix('n')?.parse::<usize>().ok();
    text.split(' ').map_while(|word| number(word)?.checked_sub(1)).collect()
}

impl Operator<'_> {
    /// Starts a node with the `arakoon serve` command in `text`.
    pub(super) fn start_as_printed(&mut self, member_id: usize, text: &str) -> RunResult {
        let command = text.lines().find_map(|line| line.split_once("arakoon serve "));
        let words: Vec<&str> = command.unwrap_or_default().1.split_whitespace().collect();
        let (run, node) = (self.cluster().directory.clone(), self.node(member_id));
        // Without either option, the node would use a directory that is not the run's.
        let has_own_directory = words.windows(2).any(|pair| {
            matches!(pair[0], "--dir" | "--config") && Path::new(pair[1]).starts_with(&run)
        });
        if !has_own_directory || !words.contains(&node.name.as_str()) {
            return Err(Check::Advice.violation(format!("no command starts {}: {text}", node.name)));
        }
        node.process.arguments = words.iter().map(Into::into).collect();
        match words.contains(&"--join") {
            true => self.start_joining(member_id),
            false => self.injector.start(member_id),
        }
    }

    /// Starts an empty node with `--join`, and waits until it has the member list.
    fn start_joining(&mut self, member_id: usize) -> RunResult {
        // The node exits if its contact is slow to answer. A service manager then starts it again.
        self.node(member_id).may_exit = true;
        self.eventually(Check::Advice, |operator| {
            operator.injector.start(member_id)?;
            let node = operator.node(member_id);
            let has_joined = node.data().join("cluster").exists();
            expect(has_joined, || format!("{} has not joined; see its log", node.name))
        })?;
        self.node(member_id).may_exit = false;
        Ok(())
    }

    /// Follows the first numbered list in `text`. The node `keeper` has the only copy of the wanted data.
    pub(super) fn follow(&mut self, text: &str, keeper: usize) -> RunResult {
        let step = |line: &str| {
            let (number, step) = line.trim_start().split_once(". ")?;
            number.parse::<u8>().ok().map(|_| step.to_owned())
        };
        let steps: Vec<String> =
            text.lines().skip_while(|it| step(it).is_none()).map_while(step).collect();
        if steps.is_empty() {
            return Err(Check::Advice.violation(format!("there are no steps: {text}")));
        }
        steps.iter().try_for_each(|step| self.take_step(step, keeper))
    }

    fn take_step(&mut self, step: &str, keeper: usize) -> RunResult {
        let after =
            |start: &str| step.strip_prefix(start).map(nodes_in).filter(|it| !it.is_empty());
        if step.starts_with("Before you start any node, stop all nodes") {
            self.cluster().members.clone().into_iter().try_for_each(|node| self.stop(node))
        } else if let Some(nodes) = after("Stop ") {
            nodes.into_iter().try_for_each(|node| self.stop(node))
        } else if let Some(nodes) = after("Move the directories of ") {
            self.check(Check::OnlyCopy, !nodes.contains(&keeper), || step.to_owned())?;
            nodes.iter().try_for_each(|node| self.move_away(*node).map(drop))?;
            // Up to 0.3.0, this step is also the last one.
            let starts = step.contains("and start those nodes");
            nodes.into_iter().filter(|_| starts).try_for_each(|node| self.injector.start(node))
        } else if let Some(nodes) = after("Start ").filter(|_| step.contains("without --join")) {
            nodes.into_iter().try_for_each(|node| match step.contains("arakoon serve ") {
                true => self.start_as_printed(node, step),
                false => self.injector.start(node),
            })
        } else if let Some((nodes, (_, contact))) = after("Start ").zip(step.split_once("--join "))
        {
            nodes.into_iter().try_for_each(|node| {
                let join = ["--join", contact.trim_end_matches('.')];
                self.node(node).process.arguments.extend(join.map(Into::into));
                self.start_joining(node)
            })
        } else {
            Err(Check::Advice.violation(format!("the operator cannot follow this step: {step}")))
        }
    }

    /// Gives a node's directory a name that is not in use, and returns that.
    pub(super) fn move_away(&mut self, member_id: usize) -> anyhow::Result<PathBuf> {
        let directory = self.node(member_id).data();
        let mut names =
            (0..u32::MAX).map(|number| directory.with_extension(format!("old{number}")));
        let unused = names.find(|name| !name.exists()).context("all names are in use")?;
        if directory.exists() {
            std::fs::rename(directory, &unused).context("cannot move a directory")?;
        }
        Ok(unused)
    }
}
