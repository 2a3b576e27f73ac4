//! The cursors of FT.AGGREGATE, and its TIMEOUT.

use resp::Reply;
use test_support::text;

use crate::support::client::{Client, is_error};

fn with_documents(count: usize) -> Client {
    let mut client = Client::new();
    client.run("FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC");
    for number in 0..count {
        client.run(&format!("HSET d:{number:04} n {number}"));
    }
    client
}

/// Returns the rows of a page, and its cursor.
#[track_caller]
fn page(reply: Reply) -> (Vec<Reply>, i64) {
    let Reply::Array(parts) = reply else { panic!("{reply:?}") };
    let [Reply::Array(rows), Reply::Integer(id)] = &parts[..] else { panic!("{parts:?}") };
    (rows[1..].to_vec(), *id)
}

#[test]
fn the_pages_are_the_result_at_the_time_of_the_query() {
    for steps in ["LOAD 1 @n", "SORTBY 2 @n DESC MAX 7", "GROUPBY 1 @n REDUCE TOLIST 1 @__key"] {
        let mut client = with_documents(7);
        let Reply::Array(whole) = client.run(&format!("FT.AGGREGATE i * {steps}")) else {
            panic!()
        };
        let (mut rows, id) =
            page(client.run(&format!("FT.AGGREGATE i * {steps} WITHCURSOR COUNT 2")));
        client.run("DEL d:0000 d:0003 d:0006");
        for (option, count, next) in
            [("", 2, id), (" COUNT 1", 1, id), ("", 1, id), (" COUNT 9", 1, 0)]
        {
            let (more, cursor) = page(client.run(&format!("FT.CURSOR READ i {id}{option}")));
            assert_eq!((more.len(), cursor), (count, next), "{steps}");
            rows.extend(more);
        }
        assert_eq!(rows, whole[1..], "{steps}");
        assert!(is_error(&client.run(&format!("FT.CURSOR READ i {id}")), "Cursor not found"));
    }
}

#[test]
fn without_a_count_the_first_page_has_all_rows_that_fit() {
    let (rows, id) = page(with_documents(1100).run("FT.AGGREGATE i * WITHCURSOR"));
    assert_eq!((rows.len(), id), (1100, 0));
}

#[test]
fn a_cursor_pages_through_a_result_that_no_reply_can_hold() {
    let mut client = with_documents(130);
    let value = vec![b'x'; 4 << 20];
    let query = ["APPLY", "$value", "AS", "x", "PARAMS", "2", "value"].map(str::as_bytes);
    let query = [&query[..], &[&value[..]]].concat();
    assert!(is_error(&client.run_with("FT.AGGREGATE i *", &query), "limit exceeded"));
    let (rows, id) = page(client.run_with("FT.AGGREGATE i * WITHCURSOR", &query));
    let (more, _) = page(client.run(&format!("FT.CURSOR READ i {id}")));
    let row = Reply::Array(vec![Reply::bulk("x"), Reply::bulk(value)]);
    assert!([rows, more].iter().all(|rows| rows.len() == 4 && rows.iter().all(|it| *it == row)));
    assert_eq!(client.run(&format!("FT.CURSOR DEL i {id}")), Reply::OK);
}

#[test]
fn a_node_keeps_a_limited_number_of_cursors() {
    let mut client = with_documents(2);
    let open = "FT.AGGREGATE i * WITHCURSOR COUNT 1";
    let ids: Vec<i64> = (0..256).map(|_| page(client.run(open)).1).collect();
    assert!(is_error(&client.run(open), "256 cursors"));
    assert_eq!(page(client.run("FT.AGGREGATE i * WITHCURSOR")).1, 0, "one page needs no cursor");
    assert_eq!(client.run(&format!("FT.CURSOR DEL i {}", ids[0])), Reply::OK);
    assert_ne!(page(client.run(open)).1, 0);
}

#[test]
fn the_cursors_of_a_dropped_index_make_room_for_others() {
    // Large rows reach the limit on files first.
    for (bytes, count) in [(1, 256), (600_000, 64)] {
        let mut client = with_documents(2);
        let value = "x".repeat(bytes);
        let open = |client: &mut Client, index: &str| {
            let line = format!(
                "FT.AGGREGATE {index} * WITHCURSOR COUNT 1 APPLY $p AS x DIALECT 2 PARAMS 2 p"
            );
            client.run_with(&line, &[&value])
        };
        let (_, kept) = page(open(&mut client, "i"));
        for _ in 0..2 {
            assert_eq!(client.run("FT.CREATE j SCHEMA n NUMERIC"), Reply::OK);
            (1..count).for_each(|_| drop(page(open(&mut client, "j"))));
            assert!(is_error(&open(&mut client, "i"), &format!("{count} cursors")));
            assert_eq!(client.run("FT.DROPINDEX j"), Reply::OK);
        }
        assert_ne!(page(open(&mut client, "i")).1, 0);
        assert_eq!(page(client.run(&format!("FT.CURSOR READ i {kept}"))).0.len(), 1);
    }
}

#[test]
fn a_cursor_is_read_only_through_an_index_of_the_same_keys() {
    let mut client = with_documents(3);
    let (_, id) = page(client.run("FT.AGGREGATE i * WITHCURSOR COUNT 1"));
    let read = format!("FT.CURSOR READ i {id}");
    for line in ["FT.DROPINDEX i", "FT.CREATE i PREFIX 1 e: SCHEMA n TAG"] {
        assert_eq!(client.run(line), Reply::OK);
    }
    assert!(is_error(&client.run(&read), "Cursor not found"));
}

#[test]
fn a_transaction_gets_all_rows_at_once() {
    let mut client = with_documents(2);
    client.run("MULTI");
    client.run("FT.AGGREGATE i * WITHCURSOR COUNT 1");
    assert_eq!(text::of(&client.run("EXEC")), "[[[:2, [], []], :0]]");
}

#[test]
fn a_timeout_fails_its_own_query_only_and_never_one_in_the_log() {
    let mut client = with_documents(50);
    let slow = format!("FT.AGGREGATE i * FILTER 0{} TIMEOUT 1", "*@n".repeat(5000));
    assert!(is_error(&client.run(&slow), "Timeout limit was reached"));
    for (first, expected) in [("PING", "-SEARCH_TIMEOUT"), ("SET k v", "[:0]")] {
        for line in ["MULTI", first, &slow, "FT.AGGREGATE i * LIMIT 0 0"] {
            client.run(line);
        }
        let Reply::Array(replies) = client.run("EXEC") else { panic!("{first}") };
        assert!(text::of(&replies[1]).starts_with(expected), "{replies:?}");
        assert!(matches!(replies[2], Reply::Array(_)), "{replies:?}");
    }
}
