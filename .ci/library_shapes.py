"""Writes Rust code that compiles only while a library keeps the shapes that its rustdoc JSON describes.

Each item gets one line: a complete literal of a struct, an exhaustive match of an enum, a typed use of a function or
constant, or an implementation of a trait. Further lines demand the traits that each type implements. A member with
`#[doc(hidden)]` is internal, and is left out unless a program must write it.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import filterfalse
from typing import Any

Json = dict[str, Any]
# The kind of an item, followed by the path of its definition.
Definition = tuple[str, ...]

# rustdoc names a foreign item by its definition, which may be in a private module. The first match gives its path.
FOREIGN_PATHS = [
    (
        r"(?:core|alloc|std)::.*::(Option|Vec|String|Box|Clone|Copy|Default|Send|Sync|Unpin|Sized|Fn|FnMut|FnOnce)",
        r"\1",
    ),
    (r"core::(?:result|cmp|convert)::(Result|(?:Partial)?(?:Eq|Ord)|From|Into|AsRef)", r"\1"),
    (r"(?:core|alloc|std)::(sync::atomic|sync::mpsc|os::fd|os::unix::\w+|\w+)::(?:.*::)?(\w+)", r"std::\1::\2"),
    (r"tokio::runtime::task::.*::(\w+)", r"tokio::task::\1"),
    (r"(hyper::\w+|rustls::crypto|prometheus_client::\w+)::(?:.*::)?(\w+)", r"\1::\2"),
    (r"http::.*::(\w+)", r"hyper::\1"),
    (r"tokio::(sync::(?:mpsc|oneshot|watch)|\w+)::(?:.*::)?(\w+)", r"tokio::\1::\2"),
    (r"serde_core::(.*)", r"serde::\1"),
    (r"clap_builder::.*::(\w+)", r"clap::\1"),
    (r"(\w+)::(?:.*::)?(\w+)", r"\1::\2"),
]
# Stable Rust cannot name the first four, and the others depend on every private field.
UNPINNED_TRAITS = {"StructuralPartialEq", "Freeze", "UnsafeUnpin", "TrivialClone"}
UNPINNED_TRAITS |= {"Drop", "UnwindSafe", "RefUnwindSafe"}


def tagged(value: Json | str) -> tuple[str, Any]:
    """Returns the variant and the content of one of rustdoc's enums."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def is_hidden(member: Json) -> bool:
    return {"other": "#[doc(hidden)]"} in member["attrs"]


def angled(parts: list[str]) -> str:
    return f"<{', '.join(parts)}>" if parts else ""


@dataclass(frozen=True)
class Syntax:
    """Writes the types of one crate. A type that has no public path becomes `_`."""

    crate: Json
    names: dict[Definition, str]
    # What stands for `Self`, and for an elided lifetime.
    own: str = "Self"
    elided: str = "'_"

    def item(self, number: int) -> Json:
        item: Json = self.crate["index"][str(number)]
        return item

    def lifetime(self, name: str | None) -> str:
        return name if name and name != "'_" else self.elided

    def path(self, path: Json, *constraints: str) -> str:
        entry = self.crate["paths"].get(str(path["id"]))
        if not entry:
            return "_"
        name = self.names.get((entry["kind"], *entry["path"]))
        if not name:
            text = "::".join(entry["path"])
            if text.startswith(("arakoon", "resp::")):
                return "_"
            name = next(found.expand(to) for pattern, to in FOREIGN_PATHS if (found := re.fullmatch(pattern, text)))
        kind, given = tagged(path["args"] or {"angle_bracketed": {"args": [], "constraints": []}})
        if kind == "parenthesized":
            return name + self.callable(given["inputs"], given["output"])
        parts = [*map(self.argument, given["args"]), *map(self.constraint, given["constraints"]), *constraints]
        return name + angled(parts)

    def argument(self, argument: Json) -> str:
        kind, it = tagged(argument)
        return self.lifetime(it) if kind == "lifetime" else self.type(it) if kind == "type" else str(it["expr"])

    def constraint(self, constraint: Json) -> str:
        kind, it = tagged(constraint["binding"])
        value = f" = {self.type(it['type'])}" if kind == "equality" else f": {self.bounds(it)}"
        return f"{constraint['name']}{value}"

    def callable(self, inputs: list[Json], output: Json | None) -> str:
        inner = replace(self, elided="'_")
        return f"({', '.join(map(inner.type, inputs))}){inner.returns(output)}"

    def returns(self, output: Json | None) -> str:
        return f" -> {self.type(output)}" if output else ""

    def binder(self, it: Json) -> str:
        names = [parameter["name"] for parameter in it["generic_params"]]
        return f"for{angled(names)} " if names else ""

    def bounds(self, bounds: list[Json]) -> str:
        parts = []
        for kind, it in map(tagged, bounds):
            if kind == "trait_bound":
                parts.append(self.binder(it) + "?" * (it["modifier"] == "maybe") + self.path(it["trait"]))
            elif kind == "use":
                parts.append(f"use<{', '.join(self.lifetime(tagged(name)[1]) for name in it)}>")
            else:
                parts.append(self.lifetime(it))
        return " + ".join(parts)

    def type(self, value: Json) -> str:
        kind, it = tagged(value)
        match kind:
            case "resolved_path":
                return self.path(it)
            case "generic" | "primitive":
                return {"Self": self.own, "never": "!"}.get(it, str(it))
            case "tuple":
                return f"({', '.join(map(self.type, it))}{',' * (len(it) == 1)})"
            case "slice":
                return f"[{self.type(it)}]"
            case "array":
                return f"[{self.type(it['type'])}; {it['len']}]"
            case "borrowed_ref":
                target = self.type(it["type"])
                target = f"({target})" if re.match(r"(dyn|impl) .*\+", target) else target
                return (
                    f"&{self.lifetime(it['lifetime'])} ".replace("'_ ", "") + "mut " * bool(it["is_mutable"]) + target
                )
            case "impl_trait":
                return f"impl {self.bounds(it)}"
            case "dyn_trait":
                parts = [self.binder(bound) + self.path(bound["trait"]) for bound in it["traits"]]
                if parts == ["_"]:  # The trait has no public path.
                    return "_"
                return "dyn " + " + ".join(parts + ([self.lifetime(it["lifetime"])] if it["lifetime"] else []))
            case "function_pointer":
                inputs = [argument for _, argument in it["sig"]["inputs"]]
                return f"{self.binder(it)}fn{self.callable(inputs, it['sig']['output'])}"
            case "qualified_path":
                return f"<{self.type(it['self_type'])} as {self.path(it['trait'])}>::{it['name']}"
        raise SystemExit(f"cannot write a type of the kind {kind}; add it to {__file__}")

    def generics(self, *levels: Json, lifetimes: Iterable[str] = ()) -> tuple[list[str], list[str]]:
        """Returns the declared parameters and the predicates of nested items."""
        declared, predicates = list(lifetimes), []
        for level in levels:
            for parameter in level["params"]:
                name, (kind, it) = parameter["name"], tagged(parameter["kind"])
                if kind == "const":
                    declared.append(f"const {name}: {self.type(it['type'])}")
                elif not it.get("is_synthetic"):
                    bounds = " + ".join(it["outlives"]) if kind == "lifetime" else self.bounds(it["bounds"])
                    declared.append(f"{name}: {bounds}" if bounds else name)
            for kind, it in map(tagged, level["where_predicates"]):
                if kind == "bound_predicate":
                    predicates.append(f"{self.binder(it)}{self.type(it['type'])}: {self.bounds(it['bounds'])}")
                else:
                    predicates.append(f"{it['lifetime']}: {' + '.join(it['outlives'])}")
        return sorted(declared, key=lambda it: not it.startswith("'")), predicates

    def header(self, name: str, signature: str, *levels: Json) -> str:
        """Returns a function without its body. It declares the lifetimes that stand for elided ones."""
        used = set(re.findall(r"'(?:it|own)\b", f"{signature} {self.own}"))
        declared, predicates = self.generics(*levels, lifetimes=sorted(used))
        return f"fn {name}{angled(declared)}{signature}{where(predicates)}"


def where(predicates: list[str]) -> str:
    return f" where {', '.join(predicates)}" if predicates else ""


def parameters(generics: Json) -> list[str]:
    return [it["name"] for it in generics["params"] if not tagged(it["kind"])[1].get("is_synthetic")]


def has_unnamed(code: str) -> bool:
    return re.search(r"(?<![\w'])_(?![\w:])", code) is not None


def scoped(syntax: Syntax, own: str, generics: Json, body: str) -> str:
    """Returns code in which `it` is a value of the type `own`."""
    return f"{{ {syntax.header('f', f'(it: {own})', generics)} {{ {body} }} }}"


def function(syntax: Syntax, path: str, it: Json, *outer: Json) -> str:
    inputs, result = [syntax.type(value) for _, value in it["sig"]["inputs"]], syntax
    output = it["sig"]["output"]
    # A method's result borrows from `self`, which a plain function must say.
    if inputs and it["sig"]["inputs"][0][0] == "self" and (borrow := it["sig"]["inputs"][0][1].get("borrowed_ref")):
        result = replace(syntax, elided=borrow["lifetime"] or "'it")
        if "'it" in result.returns(output):
            inputs[0] = f"&'it {inputs[0][1:]}"
    levels, returns = [*outer, it["generics"]], result.returns(output)
    prefix = "".join(f"{word} " for word in ("const", "async") if it["header"][f"is_{word}"])
    pointer = f"fn({', '.join(inputs)}){returns}"
    is_plain = not prefix and "impl " not in pointer and not any(level["params"] for level in levels)
    if is_plain and "'own" not in syntax.own and not has_unnamed(pointer):
        binder = "for<'it> " if "'it" in pointer else ""
        return f"let _: {binder}{pointer} = {path};"
    # No value can be written for a bound on a type without a public path. An earlier pin has the public type.
    if any("impl " in text and has_unnamed(text) for text in inputs):
        return ""
    given = [name for name in parameters(it["generics"]) if not name.startswith("'")]
    values = [f"any::<{text}>()" if has_unnamed(text) else f"a{at}" for at, text in enumerate(inputs)]
    call = f"{path}{'::' * bool(given)}{angled(given)}({', '.join(values)})" + ".await" * ("async" in prefix)
    if has_unnamed(returns):
        call, returns = f"let _: {'_' if 'impl ' in returns else syntax.type(output)} = {call};", ""
    arguments = ", ".join(f"a{at}: {text}" for at, text in enumerate(inputs) if not has_unnamed(text))
    return f"{{ {prefix}{syntax.header('f', f'({arguments}){returns}', *levels)} {{ {call} }} }}"


def fields(syntax: Syntax, path: str, item: Json) -> str:
    """Returns a literal of a struct or variant if programs can write one, or else reads its public fields."""
    kind, it = tagged(tagged(item["inner"])[1]["kind"])
    numbers = [] if it is None else it if kind == "tuple" else it["fields"]
    public = [syntax.item(number) for number in numbers if number is not None]
    types = {field["name"]: syntax.type(field["inner"]["struct_field"]) for field in public}
    if "non_exhaustive" in item["attrs"] or None in numbers or (isinstance(it, dict) and it["has_stripped_fields"]):
        types = {field["name"]: types[field["name"]] for field in filterfalse(is_hidden, public)}
        if "struct" in item["inner"]:
            return " ".join(f"let _: {text} = it.{name};" for name, text in types.items())
        reads = (f"if let {path} {{ {name}: x, .. }} = &it {{ let _: {text} = *x; }}" for name, text in types.items())
        return " ".join(reads)
    if kind == "tuple":
        path += f"({', '.join(f'any::<{text}>()' for text in types.values())})"
    elif it is not None:
        path += f" {{ {', '.join(f'{name}: any::<{text}>()' for name, text in types.items())} }}"
    return f"let _: {syntax.own} = {path};" if "<" in syntax.own else f"{path};"


def implementations(syntax: Syntax, numbers: list[int], own: Json) -> Iterator[str]:
    """Pins the members of inherent implementations, and the existence of the others. `own` has the item's generics."""
    traits = defaultdict(list)
    for it in (syntax.item(number)["inner"]["impl"] for number in numbers):
        if it["blanket_impl"] or it["is_negative"]:
            continue
        members = [syntax.item(number) for number in it["items"] if str(number) in syntax.crate["index"]]
        if not it["trait"]:
            inner = replace(syntax, own=replace(syntax, elided="'own").type(it["for"]))
            for member in filterfalse(is_hidden, members):
                path, (kind, shape) = f"{inner.own.replace('<', '::<', 1)}::{member['name']}", tagged(member["inner"])
                if kind == "function":
                    yield function(inner, path, shape, it["generics"])
                else:
                    yield scoped(inner, inner.own, it["generics"], f"let _: {inner.type(shape['type'])} = {path};")
        elif it["trait"]["path"].split("::")[-1] not in UNPINNED_TRAITS:
            inner = replace(syntax, elided="'it")
            inner = replace(inner, own=inner.type(it["for"]))
            types = ((member["name"], member["inner"].get("assoc_type")) for member in members)
            bound = inner.path(it["trait"], *(f"{name} = {inner.type(to['type'])}" for name, to in types if to))
            generics = it["generics"]
            if it["is_synthetic"]:
                # rustdoc omits the type's own bounds from the implementation of an auto trait.
                generics = {**own, "where_predicates": own["where_predicates"] + generics["where_predicates"]}
            signature = f"(it: &'it {inner.own}) -> &'it (impl ?Sized + TRAITS)"
            header = inner.header("f", signature, generics)
            if not has_unnamed(f"{header} {bound}"):
                traits[header].append(bound)
    for header, bounds in traits.items():
        yield f"{{ {header.replace('TRAITS', ' + '.join(sorted(bounds)))} {{ it }} }}"


def trait(syntax: Syntax, path: str, it: Json) -> Iterator[str]:
    """Implements a trait with its required members alone, and with all members."""
    declared, predicates = syntax.generics(it["generics"])
    predicates += [f"Self: {syntax.bounds(it['bounds'])}"] if it["bounds"] else []
    required: list[str] = []
    provided: list[str] = []
    types = ["Marker"]
    for member in map(syntax.item, it["items"]):
        name, (kind, shape) = member["name"], tagged(member["inner"])
        if kind == "function":
            inputs = (f"{'self' if at == 'self' else '_'}: {syntax.type(to)}" for at, to in shape["sig"]["inputs"])
            returns = syntax.returns(shape["sig"]["output"])
            header = syntax.header(name, f"({', '.join(inputs)}){returns}", shape["generics"])
            body = "async { any() }" if returns.startswith(" -> impl std::future") else "any()"
            code = f"{'async ' * shape['header']['is_async']}{header} {{ {body} }}"
        elif kind == "assoc_const":
            code = f"const {name}: {syntax.type(shape['type'])} = any();"
        else:
            types.append(f"Any{name}")
            predicates.append(f"Any{name}: {syntax.bounds(shape['bounds'])}")
            code = f"type {name} = Any{name};"
        if not shape.get("has_body") and not shape.get("value"):
            required.append(code)
        elif not is_hidden(member):
            provided.append(code)
    own, path = f"It{angled(types)}", path + angled(parameters(it["generics"]))
    start = f"struct {own}({', '.join(types)}); impl{angled(declared + types)} {path} for {own}{where(predicates)}"
    # A program cannot implement a trait that all types have, or write a member with a type that it cannot name.
    impls = (syntax.item(number)["inner"]["impl"] for number in it["implementations"])
    headers = (syntax.header("f", "()", impl["generics"]) for impl in impls if "generic" in impl["for"])
    is_blanket = not all(map(has_unnamed, headers))
    for members in [required, required + provided] if provided else [required]:
        if not is_blanket and not any(map(has_unnamed, [start, *required])):
            lines = "".join(f"\n        {code}" for code in members if not has_unnamed(code))
            yield f"{{ {start} {{{lines}\n    }} }}"
    for member in filterfalse(is_hidden, map(syntax.item, it["items"] if is_blanket else [])):
        if shape := member["inner"].get("function"):
            parameter = {"name": f"It: {path}", "kind": {"type": {"bounds": []}}}
            outer = {**it["generics"], "params": [*it["generics"]["params"], parameter]}
            yield function(replace(syntax, own="It"), f"It::{member['name']}", shape, outer)
    if it["is_dyn_compatible"] and len(types) == 1:
        yield scoped(syntax, f"&dyn {path}", it["generics"], "")
    yield from implementations(syntax, it["implementations"], it["generics"])


def shapes(syntax: Syntax, path: str, item: Json) -> Iterator[str]:
    """Yields the statements that pin one item."""
    kind, it = tagged(item["inner"])
    if kind == "function":
        yield function(syntax, path, it)
    elif kind in ("constant", "static"):
        yield f"let _: {syntax.type(it['type'])} = {path};"
    elif kind == "trait":
        yield from trait(syntax, path, it)
    elif kind in ("type_alias", "struct", "enum"):
        syntax = replace(syntax, own=path + angled(parameters(it["generics"])))
        if kind == "type_alias":
            yield scoped(syntax, f"*mut {syntax.own}", it["generics"], f"let _: *mut ({syntax.type(it['type'])}) = it;")
            return
        if kind == "struct":
            body = fields(syntax, path, item)
        else:
            variants = {f"{path}::{variant['name']}": variant for variant in map(syntax.item, it["variants"])}
            arms = [f"{name} {{ .. }}" for name in variants] + ["_"] * ("non_exhaustive" in item["attrs"])
            body = " ".join(fields(syntax, name, variant) for name, variant in variants.items())
            body += f" match it {{ {' | '.join(arms)}{' => {}' * bool(arms)} }}"
        if body:
            yield scoped(syntax, syntax.own, it["generics"], body)
        yield from implementations(syntax, it["impls"], it["generics"])
