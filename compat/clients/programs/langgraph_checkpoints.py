"""LangGraph: a graph whose checkpoints survive interrupts and failovers, and its store of long-term memories."""

# The linters do not install the libraries.
# mypy: disable-error-code="import-not-found"

import asyncio
import operator
from typing import Annotated, Any, TypedDict

from embedding import DIMENSIONS, distance, embed_all
from langgraph.checkpoint.redis import AsyncRedisSaver, RedisSaver, ShallowRedisSaver
from langgraph.graph import START, StateGraph
from langgraph.store.redis import RedisStore
from langgraph.types import Command, interrupt
from protocol import NAME, NODES, URL, failover, feature, same

SERVER = URL or f"redis+sentinel://{','.join(f'{host}:{port}' for host, port in NODES)}/{NAME}"
# The characters of this name must be escaped in a query.
THREAD = "user-1:chat@example.org"
NAMESPACE = ("users", "ann-1")


class State(TypedDict):
    amount: int
    total: Annotated[int, operator.add]


def approve(state: State) -> dict[str, int]:
    return {"amount": interrupt("How much is allowed?") if state["amount"] > 100 else state["amount"]}


def book(state: State) -> dict[str, int]:
    return {"total": state["amount"]}


def compile_graph(saver: Any) -> Any:
    return StateGraph(State).add_sequence([approve, book]).add_edge(START, "approve").compile(checkpointer=saver)


def thread(name: str) -> dict[str, Any]:
    return {"configurable": {"thread_id": name}}


def steps(history: Any) -> list[int]:
    return [state.metadata["step"] for state in history]


def checkpoints(saver: Any) -> None:
    graph, config = compile_graph(saver), thread(THREAD)
    same([graph.invoke({"amount": amount}, config)["total"] for amount in (5, 7)], [5, 12])
    history = list(graph.get_state_history(config))
    same(steps(history), [6, 5, 4, 3, 2, 1, 0, -1])
    same(steps(graph.get_state_history(config, limit=2)), [6, 5])
    same(steps(graph.get_state_history(config, filter={"source": "input"})), [3, -1])
    same(steps(graph.get_state_history(config, filter={"step": 2})), [2])
    same(graph.get_state(history[4].config).values, {"amount": 5, "total": 5})
    fork = graph.update_state(history[1].config, {"amount": 20})
    same(graph.invoke(None, fork)["total"], 25)


def deletion(saver: Any) -> None:
    graph, config = compile_graph(saver), thread("deleted")
    graph.invoke({"amount": 1}, config)
    saver.prune(["deleted"], keep_last=2)
    same(steps(graph.get_state_history(config)), [2, 1])
    saver.delete_thread("deleted")
    same((list(saver.list(config)), saver.get_tuple(config)), ([], None))


def shallow() -> None:
    with ShallowRedisSaver.from_conn_string(SERVER) as saver:
        saver.setup()
        graph, config = compile_graph(saver), thread("shallow")
        same([graph.invoke({"amount": amount}, config)["total"] for amount in (1, 2)], [1, 3])
        same(steps(graph.get_state_history(config)), [6])


async def with_asyncio() -> None:
    async with AsyncRedisSaver.from_conn_string(SERVER) as saver:
        graph, config = compile_graph(saver), thread("asyncio")
        same([(await graph.ainvoke({"amount": amount}, config))["total"] for amount in (1, 2)], [1, 3])
        same(steps([state async for state in graph.aget_state_history(config, limit=3)]), [6, 5, 4])


def memories(store: Any) -> None:
    for key, text in {"fruit": "green apple", "car": "fast red car", "old": "rain"}.items():
        store.put(NAMESPACE, key, {"text": text})
    store.put(NAMESPACE, "fruit", {"text": "sweet red apple"})
    store.put(("teams", "sales"), "fruit", {"text": "red apple"})
    store.delete(NAMESPACE, "old")
    same(store.get(NAMESPACE, "old"), None)
    same(store.list_namespaces(), [("teams", "sales"), NAMESPACE])
    same(store.list_namespaces(prefix=("users",)), [NAMESPACE])
    same(store.list_namespaces(suffix=("sales",)), [("teams", "sales")])
    same(sorted(item.key for item in store.search(("users",))), ["car", "fruit"])
    recall(store)


def recall(store: Any) -> None:
    same(store.get(NAMESPACE, "fruit").value, {"text": "sweet red apple"})
    found = [(item.key, round(1 - item.score, 4)) for item in store.search(NAMESPACE, query="red apple")]
    same(found, [("fruit", distance("red apple", "sweet red apple")), ("car", distance("red apple", "fast red car"))])


def course() -> None:
    index = {"dims": DIMENSIONS, "embed": embed_all, "fields": ["text"]}
    with RedisSaver.from_conn_string(SERVER) as saver, RedisStore.from_conn_string(SERVER, index=index) as store:
        saver.setup()
        store.setup()
        graph, waiting = compile_graph(saver), thread("waiting")

        def interrupts() -> None:
            # By default, the library stores a checkpoint and its interrupt in two threads. If the checkpoint is
            # stored last, it resets the flag `has_writes`, and `get_state` misses the interrupt.
            graph.invoke({"amount": 500}, waiting, durability="sync")
            same([it.value for it in graph.get_state(waiting).interrupts], ["How much is allowed?"])

        def count(number: int) -> None:
            same(graph.invoke({"amount": 1}, thread("counting"))["total"], number)
            same(steps(graph.get_state_history(thread("counting"), limit=1)), [4 * number - 2])

        def resume() -> None:
            with RedisSaver.from_conn_string(SERVER) as restarted:
                restarted.setup()
                same(compile_graph(restarted).invoke(Command(resume=90), waiting)["total"], 90)
            same(graph.get_state(thread(THREAD)).values["total"], 25)
            recall(store)

        feature("checkpoints, history, forks", lambda: checkpoints(saver))
        feature("interrupts", interrupts)
        feature("pruning", lambda: deletion(saver))
        feature("shallow checkpoints", shallow)
        feature("asyncio", lambda: asyncio.run(with_asyncio()))
        feature("store", lambda: memories(store))
        failover(count)
        feature("resuming after a failover", resume)
