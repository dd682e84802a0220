/**
 * Modifies a jsonb value at a path: `jsonb_set`, `jsonb_insert`, `#-` and `SET j['a'] = ...`. The behavior, including
 * for paths that do not exist, follows section 9.16 of PostgreSQL's manual.
 */
import { must } from '../../../base/assert.ts';
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { MAX_ELEMENTS } from '../../types/arrays/array.ts';
import type { JsonbNode } from '../../types/json/jsonb-node.ts';
import type { JsonbEntry, WriteJsonb } from '../../types/json/jsonb-writer.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import type { PathStep } from './json-path.ts';
import { indexOfStep } from './json-path.ts';
import { copyOf, elementsOf, entriesOf } from './jsonb-change.ts';

/**
 * The operation at the end of the path. `replace` only changes an existing value. `set` also creates the last step if
 * it is missing, and `assign` creates all missing steps. `before` and `after` insert into an array, or add a new key to
 * an object.
 */
type Change = 'delete' | 'replace' | 'set' | 'assign' | 'before' | 'after';

export function deletePath(node: JsonbNode, path: readonly PathStep[]): Uint8Array {
  if (!node.isContainer) throw invalidParameterValue('cannot delete path in scalar');
  return changed(node, { path, change: 'delete', value: writeNull });
}

export function setPath(
  node: JsonbNode,
  path: readonly PathStep[],
  value: JsonbNode,
  change: 'replace' | 'set' | 'before' | 'after',
): Uint8Array {
  if (!node.isContainer) throw invalidParameterValue('cannot set path in scalar');
  return changed(node, { path, change, value: copyOf(value) });
}

/** Implements subscript assignment. An undefined `value` stands for SQL NULL and is stored as JSON null. */
export function assignPath(
  node: JsonbNode,
  path: readonly string[],
  value: JsonbNode | undefined,
): Uint8Array {
  const given = value === undefined ? writeNull : copyOf(value);
  return changed(node, { path, change: 'assign', value: given });
}

const writeNull: WriteJsonb = (out) => out.scalar('null');

interface PathChange {
  readonly path: readonly PathStep[];
  readonly change: Change;
  readonly value: WriteJsonb;
}

function changed(node: JsonbNode, change: PathChange): Uint8Array {
  const isIdle = node.count === 0 && (change.change === 'delete' || change.change === 'replace');
  if (isIdle || change.path.length === 0) return node.datum;
  return JsonbWriter.make(new Assignment(change).at(node, 0));
}

class Assignment {
  readonly #path: readonly PathStep[];
  readonly #change: Change;
  readonly #value: WriteJsonb;

  constructor({ path, change, value }: PathChange) {
    this.#path = path;
    this.#change = change;
    this.#value = value;
  }

  /** Applies the path from step `level` onward to `node`, and returns a writer for the result. */
  at(node: JsonbNode, level: number): WriteJsonb {
    const step = this.#path[level] ?? null;
    if (step === null) {
      const message = `path element at position ${level + 1} is null`;
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
    }
    if (node.kind === 'object') return this.#inObject(node, level, step);
    if (node.kind === 'array') return this.#inArray(node, level, step);
    if (this.#change !== 'assign') return copyOf(node);
    const detail = 'The path assumes key is a composite object, but it is a scalar value.';
    throw invalidParameterValue('cannot replace existing key', { detail });
  }

  /** Wraps the new value in new arrays and objects, one for each path step from `level` onward. */
  #chain(level: number): WriteJsonb {
    const step = this.#path[level] ?? null;
    if (step === null) return this.#value;
    const place = indexOfStep(step);
    const inner = this.#chain(level + 1);
    return place === undefined
      ? (out) => out.object([[step, inner]])
      : (out) => out.array([...nulls(place), inner]);
  }

  #isLast(level: number): boolean {
    return level === this.#path.length - 1;
  }

  #inObject(node: JsonbNode, level: number, key: string): WriteJsonb {
    const entries: JsonbEntry[] = entriesOf(node);
    const place = node.indexOfKey(key);
    const isLast = this.#isLast(level);
    if (place < 0) {
      if (isLast && this.#adds()) entries.push([key, this.#value]);
      else if (!isLast && this.#change === 'assign') entries.push([key, this.#chain(level + 1)]);
    } else if (!isLast) entries[place] = [key, this.at(node.valueAt(place), level + 1)];
    else if (this.#change === 'delete') entries.splice(place, 1);
    else if (this.#change === 'before' || this.#change === 'after') {
      const hint = 'Try using the function jsonb_set to replace key value.';
      throw invalidParameterValue('cannot replace existing key', { hint });
    } else entries[place] = [key, this.#value];
    return (out) => out.object(entries);
  }

  /** Returns true if the operation creates the last step of the path when it is missing. */
  #adds(): boolean {
    return this.#change !== 'delete' && this.#change !== 'replace';
  }

  #inArray(node: JsonbNode, level: number, step: string): WriteJsonb {
    const { count } = node;
    const wanted = indexOfStep(step);
    if (wanted === undefined) {
      const message = `path element at position ${level + 1} is not an integer: "${step}"`;
      throw new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, message);
    }
    const place = wanted < 0 ? wanted + count : wanted;
    if (place < 0 && this.#change === 'assign') {
      throw invalidParameterValue(
        `path element at position ${level + 1} is out of range: ${wanted}`,
      );
    }
    const elements = elementsOf(node);
    const isLast = this.#isLast(level);
    if (place >= 0 && place < count) {
      if (isLast) elements.splice(place, 1, ...this.#replacementsFor(must(elements[place])));
      else elements[place] = this.at(node.elementAt(place), level + 1);
    } else if (this.#change === 'assign') {
      elements.push(...nulls(place - count), isLast ? this.#value : this.#chain(level + 1));
    } else if (isLast && this.#adds()) {
      if (place < 0) elements.unshift(this.#value);
      else elements.push(this.#value);
    }
    return (out) => out.array(elements);
  }

  /** Returns the elements that replace the array element at the end of the path. */
  #replacementsFor(element: WriteJsonb): readonly WriteJsonb[] {
    switch (this.#change) {
      case 'delete':
        return [];
      case 'before':
        return [this.#value, element];
      case 'after':
        return [element, this.#value];
      default:
        return [this.#value];
    }
  }
}

function nulls(count: number): readonly WriteJsonb[] {
  if (count < MAX_ELEMENTS) return new Array<WriteJsonb>(Math.max(0, count)).fill(writeNull);
  throw new SqlError(
    SQLSTATE.PROGRAM_LIMIT_EXCEEDED,
    `number of jsonb array elements exceeds the maximum allowed (${MAX_ELEMENTS})`,
  );
}
