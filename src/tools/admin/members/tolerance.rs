//! Says how many failures a cluster survives, given the present condition of its members.

use super::listing::Listed;

/// Describes the votes and zones of `members`, as a text that continues "the cluster has".
pub fn describe(members: &[&Listed]) -> String {
    let voters: Vec<&Listed> = members.iter().copied().filter(|it| it.votes()).collect();
    let staying: Vec<&Listed> = voters.iter().copied().filter(|it| it.state != "leaving").collect();
    let votes =
        if voters.len() == 1 { "1 vote".to_owned() } else { format!("{} votes", voters.len()) };
    // A leaving member can be gone at any moment, and of two witnesses only one adds safety.
    let spare = spare_votes(&voters).map(|it| it.min(spare_votes(&staying).unwrap_or(0)));
    let missing = names(voters.iter().copied().filter(|it| !it.counts()));
    let mut text = match (missing.is_empty(), spare) {
        (true, None | Some(0)) => format!("{votes}, and stops if any member with a vote fails."),
        (true, Some(1)) => format!("{votes}, and continues if 1 of them fails."),
        (true, Some(spare)) => format!("{votes}, and continues if {spare} of them fail."),
        (false, None) => format!("{votes}, but no quorum without {missing}."),
        (false, Some(0)) => {
            format!("{votes}. Without {missing} at present, it stops if one more member fails.")
        }
        (false, Some(spare)) => {
            format!(
                "{votes}. Without {missing} at present, it survives the failure of {spare} more."
            )
        }
    };
    if staying.len() < voters.len() {
        text += " A leaving member is not counted on.";
    }
    if spare.is_some_and(|it| it > 0) && voters.iter().any(|it| it.problem.is_some()) {
        text +=
            " While a note names a wrong address or a broken link, it may survive fewer failures.";
    }
    text + &describe_zones(&staying)
}

/// Returns how many of the votes that count exceed a majority, or `None` if they are no majority.
fn spare_votes(voters: &[&Listed]) -> Option<usize> {
    voters.iter().filter(|it| it.counts()).count().checked_sub(voters.len() / 2 + 1)
}

/// Names the zones that depend on one voter, or have none that counts.
fn describe_zones(voters: &[&Listed]) -> String {
    let holders = || voters.iter().copied().filter(|it| it.role == "voter");
    let mut zones: Vec<&String> = holders().filter_map(|it| it.zone.as_ref()).collect();
    zones.sort_unstable();
    zones.dedup();
    if zones.len() < 2 {
        return String::new();
    }
    let mut text =
        " Writes also need a voter in each zone, unless on_zone_loss lets them continue."
            .to_owned();
    for zone in zones {
        let inside = || holders().filter(|it| it.zone.as_ref() == Some(zone) && it.counts());
        match inside().count() {
            0 => text += &format!(" Zone {zone} has none at present."),
            1 => text += &format!(" Zone {zone} depends on {}.", names(inside())),
            _ => {}
        }
    }
    text
}

fn names<'a>(members: impl Iterator<Item = &'a Listed>) -> String {
    members.map(|it| it.name.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a member: `v` a voter, `w` a witness, then `-` if it is leaving, `?` if it is silent,
    /// `!` if it is not admitted, and `@` with its zone.
    fn described(words: &str) -> String {
        let member = |(number, word): (u32, &str)| Listed {
            name: format!("n{number}"),
            role: if word.starts_with('w') { "witness" } else { "voter" }.into(),
            state: if word.contains('-') { "leaving" } else { "active" }.into(),
            zone: word.split_once('@').map(|(_, zone)| zone.into()),
            silent_ms: word.contains('?').then_some(5_000),
            has_vote: Some(!word.contains('!')),
            ..Listed::default()
        };
        let members: Vec<Listed> = (1..).zip(words.split(' ')).map(member).collect();
        describe(&members.iter().collect::<Vec<_>>())
    }

    #[test]
    fn only_the_votes_that_count_and_stay_add_tolerance() {
        for (members, expected) in [
            ("v", "1 vote, and stops if any"),
            ("v v v", "3 votes, and continues if 1 of them fails."),
            ("v v v v w", "continues if 2 of them fail."),
            ("v v v w- w", "5 votes, and continues if 1 of them fails."),
            ("v w- w", "stops if any"),
            ("v v v?", "Without n3 at present, it stops if one more"),
            ("v v v! v v", "Without n3 at present, it survives the failure of 1 more."),
            ("v v?", "no quorum without n2."),
            ("v@a v@a v@b", "Zone b depends on n3."),
            ("v@a v?@b w@c", "Zone a depends on n1. Zone b has none at present."),
        ] {
            let text = described(members);
            assert!(text.contains(expected), "{members}: {text}");
        }
    }
}
