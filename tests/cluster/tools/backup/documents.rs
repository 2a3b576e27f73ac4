//! Documents and an index in a backup, in an export, and in an import.

use test_support::{Cluster, text};

use super::{BACK_UP, arakoon, last_index, restore};

fn ask(cluster: &Cluster, line: &str) -> String {
    text::of(&super::ask(cluster, &line.split(' ').collect::<Vec<_>>()))
}

#[test]
fn a_restore_and_an_export_keep_documents_and_indexes() {
    let mut cluster = Cluster::single_node();
    let create = "FT.CREATE i ON JSON PREFIX 1 d: SCHEMA $.t AS t TAG";
    let search = "FT.SEARCH i @t:{x} NOCONTENT";
    for line in [create, r#"JSON.SET d:1 $ {"t":"x","u":1}"#, "SET s 1", "SAVE"] {
        ask(&cluster, line);
    }
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    for line in [r#"JSON.SET d:2 $ {"t":"x","n":1.0}"#, "JSON.DEL d:1 $.t", "EXPIRE d:2 1000"] {
        ask(&cluster, line);
    }
    let before_drop = last_index(&cluster);
    ask(&cluster, "FT.DROPINDEX i DD");
    arakoon(&cluster, BACK_UP).succeeds_with(&[]);
    arakoon(&cluster, "history --from backup --key d:2")
        .succeeds_with(&["JSON.SET", "FT.DROPINDEX"]);
    restore(&mut cluster, &format!("--until {before_drop}"));
    assert_eq!(ask(&cluster, search), "[:1, \"d:2\"]");

    let export = |options: &str| {
        arakoon(&cluster, format!("export --config cluster.toml --file x.rdb {options}").trim())
    };
    export("").fails_with(&["2 JSON documents (\"d:1\", \"d:2\")", "--target redis-8"]);
    export("--drop-unsupported").succeeds_with(&["left out 2 JSON documents", "Exported 1 key"]);
    export("--target redis-8").fails_with(&["1 search index", "--drop-unsupported"]);
    export("--target redis-8 --drop-unsupported")
        .succeeds_with(&["1 search index", "Exported 3 keys"]);
    ask(&cluster, "FT.DROPINDEX i DD");
    arakoon(&cluster, "import --config cluster.toml --file x.rdb --replace").succeeds_with(&[]);
    assert_eq!(ask(&cluster, "JSON.GET d:2"), r#""{\"t\":\"x\",\"n\":1.0}""#);
    assert_ne!(ask(&cluster, "TTL d:2"), ":-1");
    assert_eq!(ask(&cluster, search), "[:1, \"d:2\"]");
}
