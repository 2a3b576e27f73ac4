#!/bin/bash
# Runs before an upgrade or a rollback. It refuses one that cannot work, and only then changes the members.
#
# Each directory has a config, and a file `facts` of NAME=VALUE lines. With manifestCompatible, the present one has none.
present=/etc/arakoon wanted=/etc/arakoon-wanted

fact() { sed -n "s/^$2=//p" "$1/facts" 2>/dev/null; }
differs() { [[ $(fact $present "$1") && $(fact $wanted "$1") && $(fact $present "$1") != "$(fact $wanted "$1")" ]]; }
is_same() { [[ $(fact $present "$1") == "$(fact $wanted "$1")" ]]; }
setting() { sed -n "s/^$2 = \"\(.*\)\"/\1/p" "$1/cluster.toml"; }
has_same_members() { [[ $(setting $present name) == "$(setting $wanted name)" ]]; }
list_members() { members=$(timeout 12 arakoon member list --config "$1/cluster.toml" 2>&1); }
# A user without a password accepts any.
is_open() (ARAKOON_PASSWORD=not-$ARAKOON_PASSWORD list_members $present && [[ $members == *"The cluster has"* ]])

refuse() {
    echo "Nothing was changed. $*"
    exit 1
}

# Refuses a change that costs only availability, unless the operator accepts that.
refuse_outage() { [[ $allows_outage ]] || refuse "$* $override"; }

# Takes a key of the table [tls], and its modes in their order.
check_step() {
    local from to
    from=$(setting $present "$1") to=$(setting $wanted "$1")
    from=${from:-off} to=${to:-off}
    [[ $from == "$to" || $2 == *"$from, $to"* || $2 == *"$to, $from"* ]] ||
        refuse_outage "tls.$1 cannot go from $from to $to at once. Take these steps, one upgrade each: $2."
}

if [[ ! -e $present/cluster.toml ]]; then
    echo "There is no cluster yet."
    exit 0
fi

# The templates have checked an upgrade against the release as it is now. A rollback repeats an older rendering, and
# `helm template` sees no release.
allows_outage=$(fact $wanted allows_outage)
case $(fact $wanted rendered_for) in
"$(cat $present/cluster.toml $present/facts 2>/dev/null | sha256sum | cut -c-64)")
    kind=upgrade override="To accept an outage once, add --set hook.allowOutage=$(fact $wanted next_revision)."
    ;;
"") kind=template override="To accept an outage, set hook.allowOutage=true for this update." ;;
*)
    kind=rollback allows_outage='' override="To accept an outage, add --no-hooks."
    trap '(($?)) && echo "Helm leaves this rollback pending. Roll back to the revision that helm history shows as deployed."' EXIT
    ;;
esac

[[ $ARAKOON_PASSWORD ]] || refuse "The Secret with the password, or its key, does not exist. Check the values in auth."
if [[ $kind != upgrade ]]; then
    differs selector && refuse "nameOverride and manifestCompatible cannot change."
    if differs volume || differs witness_volume; then
        [[ $kind == rollback ]] && refuse "That revision has other volumes. Upgrade to its other values instead."
        has_same_members || refuse "Change the volumes and the members in separate updates."
    fi
fi
if [[ $kind == template ]] && is_same backup && differs backup_keys; then
    refuse_outage "A backup keeps its keys, so another backup.encryptTo needs another prefix in backup.to."
fi
for secret in tls peer-tls; do
    name=$(fact $wanted needs_$secret)
    if [[ $name && ! -e /etc/arakoon-$secret/ca.crt ]]; then
        refuse_outage "A Secret for TLS, $name, does not exist or lacks ca.crt. See 'Use TLS' in the chart's README."
    fi
done
service=$(fact $wanted service)
if getent hosts "${service%%.*}" >/dev/null && ! getent hosts "$service" >/dev/null; then
    refuse "$service does not resolve. Correct clusterDomain."
fi

# The present config may be the mistake that this update takes back, and may have reached only one node.
running=$present
if list_members $present; then
    if [[ $members == *"The cluster has"* && $members != *"does not respond"* ]]; then
        if (($(setting $wanted name | wc -l) > 1)); then
            check_step peers "off, accept, dial, require"
        fi
        check_step clients "off, accept, require"
    fi
    if [[ ! $(fact $wanted may_be_open) ]] && is_open; then
        refuse_outage "The user default needs no password, so the new pods would refuse its clients. Give it one with" \
            "ACL SETUSER, or set ARAKOON_PRIVATE_NETWORK=yes in extraEnv and proxy.extraEnv."
    fi
elif [[ $members != *WRONGPASS* ]] && ! cmp -s {$present,$wanted}/cluster.toml && list_members $wanted; then
    running=$wanted
elif [[ $members == *WRONGPASS* ]]; then
    refuse "The cluster does not accept the password of these values. See 'Change the password' in the chart's README."
elif [[ $kind != upgrade && ${STORED_PASSWORD:-$ARAKOON_PASSWORD} != "$ARAKOON_PASSWORD" ]]; then
    refuse "These values have another password, and no node answers that could confirm it."
elif has_same_members; then
    running=$wanted
    # cert-manager has yet to create the authority, so no node can be asked.
    [[ $(setting $wanted ca) && ! -e /etc/arakoon-tls/ca.crt ]] && exit 0
fi

# An update that restarts no node needs no spare vote.
is_same nodes && allows_outage=true
arakoon member sync $wanted/cluster.toml --config $running/cluster.toml --before-update --yes \
    ${allows_outage:+--allow-outage} 2>&1 | sed "/--allow-outage/a $override"
exit "${PIPESTATUS[0]}"
