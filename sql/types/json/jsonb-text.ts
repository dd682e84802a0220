/**
 * Formats `jsonb` as PostgreSQL's canonical text, such as `{"a": [1, 2]}`, and in the indented form of
 * `jsonb_pretty()`.
 */
import type { JsonbNode } from './jsonb-node.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Matches a string with nothing to escape. Almost all strings match, and the test is faster than `JSON.stringify`. */
const PLAIN = /^[ !#-[\]-~\u0080-\ud7ff]*$/;

export function quoted(text: string): string {
  return PLAIN.test(text) ? `"${text}"` : JSON.stringify(text);
}

export function formatJsonb(node: JsonbNode): string {
  switch (node.kind) {
    case 'string':
      return quoted(node.text);
    case 'number':
      return node.text;
    case 'array': {
      let text = '[';
      for (let i = 0; i < node.count; i++) {
        text += (i === 0 ? '' : ', ') + formatJsonb(node.elementAt(i));
      }
      return `${text}]`;
    }
    case 'object': {
      let text = '{';
      for (let i = 0; i < node.count; i++) {
        const key = quoted(node.keyAt(i));
        text += `${i === 0 ? '' : ', '}${key}: ${formatJsonb(node.valueAt(i))}`;
      }
      return `${text}}`;
    }
    default:
      return node.kind;
  }
}

const PART_BYTES = threshold('jsonb-text.PART_BYTES', 4096, 4);

/** Yields the text of `formatJsonb` in parts of a few thousand characters. */
export function* jsonbTextParts(node: JsonbNode): Iterable<string> {
  if (!isLarge(node)) {
    yield formatJsonb(node);
    return;
  }
  const isObject = node.kind === 'object';
  let text = isObject ? '{' : '[';
  for (let i = 0; i < node.count; i++) {
    const member = isObject ? node.valueAt(i) : node.elementAt(i);
    text += `${i === 0 ? '' : ', '}${isObject ? `${quoted(node.keyAt(i))}: ` : ''}`;
    const isOwn = isLarge(member);
    if (!isOwn) text += formatJsonb(member);
    if (!isOwn && text.length < PART_BYTES.value) continue;
    yield text;
    text = '';
    if (isOwn) yield* jsonbTextParts(member);
  }
  yield text + (isObject ? '}' : ']');
}

/** Like `formatJsonb`, whose result would be a rope of many times the size for a large value. */
export function jsonbText(node: JsonbNode): string {
  if (!isLarge(node)) return formatJsonb(node);
  const flatten = (part: string): string => {
    requireHeap(2 * part.length);
    return structuredClone(part);
  };
  const parts = Array.from(jsonbTextParts(node), flatten);
  requireHeap(2 * parts.reduce((length, part) => length + part.length, 0));
  return parts.join('');
}

function isLarge(node: JsonbNode): boolean {
  return node.isContainer && node.bytes.length > PART_BYTES.value;
}

const INDENT = '    ';

export function prettyJsonb(node: JsonbNode, margin = '\n'): string {
  const inner = margin + INDENT;
  // The indentation of a deeply nested value can be far larger than the value itself.
  if (node.isContainer) requireHeap(2 * node.count * inner.length);
  switch (node.kind) {
    case 'array': {
      const elements = Array.from(node.elements(), (each) => inner + prettyJsonb(each, inner));
      return `[${elements.join()}${margin}]`;
    }
    case 'object': {
      const members = Array.from(node.entries(), ([key, value]) => {
        return `${inner}${quoted(key)}: ${prettyJsonb(value, inner)}`;
      });
      return `{${members.join()}${margin}}`;
    }
    default:
      return formatJsonb(node);
  }
}
