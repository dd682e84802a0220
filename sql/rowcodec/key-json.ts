/**
 * Order-preserving key encoding of jsonb values (see types/json/jsonb-order.ts for the order). The first byte gives the
 * kind:
 *
 *   0x80  an empty array at the top level
 *   0x81  null
 *   0x82  string, encoded as text
 *   0x83  number, encoded as numeric (without trailing fractional zeros)
 *   0x84  false
 *   0x85  true
 *   0x86  array: the element count as an integer, then each element
 *   0x87  object: the pair count as an integer, then each key as text followed by its value
 */
import { ByteDecodeError } from '../../base/bytes.ts';
import { formatDecimal } from '../types/numeric/decimal.ts';
import type { JsonbNode } from '../types/json/jsonb-node.ts';
import { JSONB_RANK, isLeast } from '../types/json/jsonb-order.ts';
import type { JsonbEntry, WriteJsonb } from '../types/json/jsonb-writer.ts';
import { JsonbWriter } from '../types/json/jsonb-writer.ts';
import type { KeyCursor } from './key-numbers.ts';
import {
  byteAt,
  decodeKeyDecimal,
  decodeKeyInteger,
  encodeKeyDecimal,
  encodeKeyInteger,
} from './key-numbers.ts';
import { decodeKeyText, encodeKeyText } from './key-texts.ts';

const LEAST = 0x80;

export function encodeKeyJson(node: JsonbNode): string {
  return isLeast(node) ? String.fromCharCode(LEAST) : encodeValue(node);
}

function encodeValue(node: JsonbNode): string {
  const header = String.fromCharCode(LEAST + JSONB_RANK[node.kind]);
  switch (node.kind) {
    case 'string':
      return header + encodeKeyText(node.text);
    case 'number':
      return header + encodeKeyDecimal(node.decimal);
    case 'array': {
      const elements = Array.from(node.elements(), encodeValue);
      return header + encodeKeyInteger(node.count) + elements.join('');
    }
    case 'object': {
      const pairs = Array.from(node.entries(), ([key, value]) => {
        return encodeKeyText(key) + encodeValue(value);
      });
      return header + encodeKeyInteger(node.count) + pairs.join('');
    }
    default:
      return header;
  }
}

export function decodeKeyJson(
  key: string,
  cursor: KeyCursor,
  header: number,
  mask: number,
): Uint8Array {
  return JsonbWriter.make(
    header === LEAST ? (out) => out.array([]) : new Reader(key, cursor, mask).value(header),
  );
}

/**
 * Decodes a jsonb value from a key. It reads the value immediately and returns a callback that writes it to a
 * `JsonbWriter`.
 */
class Reader {
  readonly #key: string;
  readonly #cursor: KeyCursor;
  readonly #mask: number;

  constructor(key: string, cursor: KeyCursor, mask: number) {
    this.#key = key;
    this.#cursor = cursor;
    this.#mask = mask;
  }

  value(header = this.#byte()): WriteJsonb {
    switch (header - LEAST) {
      case JSONB_RANK.null:
        return (out) => out.scalar('null');
      case JSONB_RANK.false:
        return (out) => out.scalar('false');
      case JSONB_RANK.true:
        return (out) => out.scalar('true');
      case JSONB_RANK.string: {
        const text = this.#text();
        return (out) => out.string(text);
      }
      case JSONB_RANK.number: {
        const value = decodeKeyDecimal(this.#key, this.#cursor, this.#byte(), this.#mask);
        return (out) => out.number(formatDecimal(value));
      }
      case JSONB_RANK.array: {
        const elements = Array.from({ length: this.#count() }, () => this.value());
        return (out) => out.array(elements);
      }
      case JSONB_RANK.object: {
        const entries = Array.from({ length: this.#count() }, (): JsonbEntry => {
          return [this.#text(), this.value()];
        });
        return (out) => out.object(entries);
      }
      default:
        throw new ByteDecodeError('bad jsonb in key');
    }
  }

  #byte(): number {
    return byteAt(this.#key, this.#cursor.offset++) ^ this.#mask;
  }

  #text(): string {
    return decodeKeyText(this.#key, this.#cursor, this.#byte(), this.#mask);
  }

  /** Reads an element or pair count. A count greater than the key's length can only come from a corrupt key. */
  #count(): number {
    const count = Number(decodeKeyInteger(this.#key, this.#cursor, this.#byte(), this.#mask));
    if (count > this.#key.length) throw new ByteDecodeError('bad jsonb in key');
    return count;
  }
}
