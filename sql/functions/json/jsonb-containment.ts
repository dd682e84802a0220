/**
 * The jsonb containment operator `@>`: everything in the right value must appear at the same path in the left value. In
 * arrays, order and duplicates do not matter. As a special case, a top-level array contains each of its scalar
 * elements.
 */
import type { JsonbNode } from '../../types/json/jsonb-node.ts';
import { jsonbKey } from '../../types/json/jsonb-order.ts';
import { StepCounter, countNodes } from './step-counter.ts';
import { spend } from '../../../base/work-budget.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { threshold } from '../../../base/thresholds.ts';

export function containsJsonb(whole: JsonbNode, part: JsonbNode): boolean {
  const isElement = whole.kind === 'array' && !part.isContainer;
  return isElement ? hasScalar(whole, part) : new Search().containsInPlace(whole, part);
}

function hasScalar(array: JsonbNode, scalar: JsonbNode): boolean {
  spend(array.count);
  for (let i = 0; i < array.count; i++) if (isSameScalar(array.elementAt(i), scalar)) return true;
  return false;
}

function isSameScalar(node: JsonbNode, scalar: JsonbNode): boolean {
  const { kind } = scalar;
  if (node.kind !== kind) return false;
  if (kind === 'number') return node.compareNumber(scalar) === 0;
  return kind !== 'string' || node.content === scalar.content;
}

/** Estimated bytes of temporary memory needed to compute a container's comparison key, per byte of the container. */
const KEY_FACTOR = 12;

function* counted<T>(nodes: Iterable<T>): Iterable<T> {
  for (const node of nodes) {
    countNodes(1);
    yield node;
  }
}

function* containersIn(array: JsonbNode): Iterable<JsonbNode> {
  for (const element of counted(array.elements())) if (element.isContainer) yield element;
}

/**
 * Lazily built lookup tables for the members of a jsonb value. They are cached because nested arrays are compared
 * pairwise, which visits each one many times.
 */
class Contents {
  readonly node: JsonbNode;
  #key: string | undefined;
  #scalars: ReadonlySet<string> | undefined;
  #containers: readonly Contents[] | undefined;
  #containerKeys: ReadonlySet<string> | undefined;
  #members: ReadonlyMap<string, Contents> | undefined;

  constructor(node: JsonbNode) {
    this.node = node;
  }

  get key(): string {
    if (this.#key !== undefined) return this.#key;
    if (this.node.isContainer) {
      const { length } = this.node.bytes;
      spend(length);
      requireHeap(length * KEY_FACTOR);
    }
    return (this.#key = jsonbKey(this.node));
  }

  /** Comparison keys of an array's scalar elements. Container elements appear as the empty string. */
  get scalars(): ReadonlySet<string> {
    this.#scalars ??= new Set(
      Array.from(counted(this.node.elements()), (each) => (each.isContainer ? '' : jsonbKey(each))),
    );
    return this.#scalars;
  }

  /** The array's elements that are themselves arrays or objects. */
  get containers(): readonly Contents[] {
    this.#containers ??= Array.from(containersIn(this.node), (each) => new Contents(each));
    return this.#containers;
  }

  get containerKeys(): ReadonlySet<string> {
    this.#containerKeys ??= new Set(this.containers.map((each) => each.key));
    return this.#containerKeys;
  }

  /** The object's fields, by key. */
  get members(): ReadonlyMap<string, Contents> {
    this.#members ??= new Map(
      Array.from(counted(this.node.entries()), ([name, value]) => [name, new Contents(value)]),
    );
    return this.#members;
  }
}

/** Size up to which an array is searched linearly. In a larger array, an equal element is first looked up by hash. */
const LINEAR_SEARCH_MAX = threshold('jsonb-containment.LINEAR_SEARCH_MAX', 16, 0);

class Search {
  readonly #steps = new StepCounter('@>');

  /** Tests containment directly on the encoded values. Builds lookup tables only for long arrays. */
  containsInPlace(whole: JsonbNode, part: JsonbNode): boolean {
    this.#steps.next();
    const { kind, count } = part;
    if (whole.kind !== kind) return false;
    if (!part.isContainer) return isSameScalar(whole, part);
    if (
      kind === 'array' &&
      count * whole.count > LINEAR_SEARCH_MAX.value * LINEAR_SEARCH_MAX.value
    ) {
      const few = count <= LINEAR_SEARCH_MAX.value ? [...part.elements()] : undefined;
      if (few?.some((each) => each.isContainer) === false) {
        return few.every((each) => hasScalar(whole, each));
      }
      return this.contains(new Contents(whole), new Contents(part));
    }
    for (let i = 0; i < count; i++) {
      if (kind === 'array') {
        if (!this.#hasElement(whole, part.elementAt(i))) return false;
        continue;
      }
      const member = whole.findKeyOf(part, i);
      if (member === undefined || !this.containsInPlace(member, part.valueAt(i))) return false;
    }
    return true;
  }

  #hasElement(array: JsonbNode, part: JsonbNode): boolean {
    for (let i = 0; i < array.count; i++) {
      if (this.containsInPlace(array.elementAt(i), part)) return true;
    }
    return false;
  }

  contains(whole: Contents, part: Contents): boolean {
    this.#steps.next();
    const { kind, count } = whole.node;
    if (kind !== part.node.kind) return false;
    if (kind === 'object') return count >= part.node.count && this.#hasMembers(whole, part);
    if (kind !== 'array') return whole.key === part.key;
    for (const key of part.scalars) if (!whole.scalars.has(key) && key !== '') return false;
    const equals =
      whole.containers.length > LINEAR_SEARCH_MAX.value ? whole.containerKeys : undefined;
    return part.containers.every((each) => {
      const exists = equals?.has(each.key) === true;
      return exists || whole.containers.some((other) => this.contains(other, each));
    });
  }

  #hasMembers(whole: Contents, part: Contents): boolean {
    for (const [name, value] of part.members) {
      const found = whole.members.get(name);
      if (found === undefined || !this.contains(found, value)) return false;
    }
    return true;
  }
}
