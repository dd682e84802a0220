/**
 * Reads `json` and `jsonb` values as a `JsonValue`, so that one implementation of a function serves both types.
 */
import type { Datum } from '../datum.ts';
import type { SqlType } from '../sql-type.ts';
import type { JsonDocument, JsonKind, JsonValue } from './json-document.ts';
import { parseJson } from './json-document.ts';
import { JsonbNode } from './jsonb-node.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A value inside a `json` text. */
class JsonTextValue implements JsonValue {
  readonly #document: JsonDocument;
  readonly #node: number;

  constructor(document: JsonDocument, node: number) {
    this.#document = document;
    this.#node = node;
  }

  get kind(): JsonKind {
    return this.#document.kindOf(this.#node);
  }

  get count(): number {
    return this.#document.members(this.#node).length;
  }

  get datum(): string {
    return this.#document.sourceOf(this.#node);
  }

  get shown(): string | null {
    switch (this.kind) {
      case 'null':
        return null;
      case 'string':
        return this.#document.stringOf(this.#node);
      default:
        return this.datum;
    }
  }

  /** Returns the value of a key. If the key is duplicated, the last value wins. */
  find(key: string): JsonValue | undefined {
    if (this.kind !== 'object') return undefined;
    let found: number | undefined;
    for (const name of this.#document.members(this.#node)) {
      if (this.#document.stringOf(name) === key) found = name + 1;
    }
    return found === undefined ? undefined : this.#at(found);
  }

  findElement(i: number): JsonValue | undefined {
    if (this.kind !== 'array') return undefined;
    let rest = i < 0 ? i + this.count : i;
    if (rest < 0) return undefined;
    for (const node of this.#document.members(this.#node)) if (rest-- === 0) return this.#at(node);
    return undefined;
  }

  *elements(): Iterable<JsonValue> {
    for (const node of this.#document.members(this.#node)) yield this.#at(node);
  }

  *entries(): Iterable<readonly [string, JsonValue]> {
    for (const name of this.#document.members(this.#node)) {
      yield [this.#document.stringOf(name), this.#at(name + 1)];
    }
  }

  #at(node: number): JsonValue {
    return new JsonTextValue(this.#document, node);
  }
}

/** The most recently parsed document. It is cached because a statement often applies several operators to one value. */
let last: JsonDocument | undefined;
const KEPT_LENGTH = threshold('json-value.KEPT_LENGTH', 1 << 20, 4);

function readText(text: string): JsonValue {
  const document = last?.text === text ? last : parseJson(text);
  last = text.length <= KEPT_LENGTH.value ? document : undefined;
  return new JsonTextValue(document, 0);
}

/** Returns a function that wraps a `json` or `jsonb` datum as a `JsonValue`. */
export function jsonReaderFor(type: SqlType): (datum: Datum) => JsonValue {
  return type.name === 'jsonb'
    ? (datum) => JsonbNode.of(datum)
    : (datum) => readText(datum as string);
}
