/** The syntax tree of a regular expression. Each node records whether it is greedy or non-greedy. */
import type { CharSet } from './char-set.ts';

/**
 * 'long' is greedy and 'short' is non-greedy. Undefined means that the node has no preference, so other nodes decide.
 */
export type Preference = 'long' | 'short' | undefined;

export type Edge =
  | 'textStart'
  | 'textEnd'
  | 'lineStart'
  | 'lineEnd'
  | 'wordStart'
  | 'wordEnd'
  | 'word'
  | 'noWord';

interface Common {
  readonly prefers: Preference;
  /** True if the node has both greedy and non-greedy parts. */
  readonly isMixed: boolean;
  /** True if the node contains a capture group or a backreference, so the way it matches affects the result. */
  readonly hasGroups: boolean;
  readonly hasReferences: boolean;
}

export type Shape =
  | { readonly kind: 'set'; readonly set: CharSet }
  | { readonly kind: 'edge'; readonly edge: Edge }
  /** A lookahead (`isAhead`) or lookbehind assertion. */
  | {
      readonly kind: 'look';
      readonly isAhead: boolean;
      readonly isNegated: boolean;
      readonly node: Node;
    }
  /** A concatenation of parts without capture groups. An empty sequence matches the empty string. */
  | { readonly kind: 'sequence'; readonly parts: readonly Node[] }
  | { readonly kind: 'concat'; readonly left: Node; readonly right: Node }
  | { readonly kind: 'either'; readonly branches: readonly Node[] }
  | { readonly kind: 'repeat'; readonly node: Node; readonly min: number; readonly max: number }
  | { readonly kind: 'group'; readonly index: number; readonly node: Node }
  /** A backreference to group `index`. `node` is that group's pattern, which the automata use as an approximation. */
  | { readonly kind: 'reference'; readonly index: number; readonly node: Node };

export type Node = Shape & Common;

const PLAIN: Common = {
  prefers: undefined,
  isMixed: false,
  hasGroups: false,
  hasReferences: false,
};

export const EMPTY: Node = { kind: 'sequence', parts: [], ...PLAIN };

export function setNode(set: CharSet): Node {
  return { kind: 'set', set, ...PLAIN };
}

export function edgeNode(edge: Edge): Node {
  return { kind: 'edge', edge, ...PLAIN };
}

export function lookNode(isAhead: boolean, isNegated: boolean, node: Node): Node {
  return { kind: 'look', isAhead, isNegated, node, ...PLAIN };
}

export function groupNode(index: number, node: Node): Node {
  return { kind: 'group', index, node, ...common([node]), hasGroups: true };
}

export function referenceNode(index: number, node: Node): Node {
  return { kind: 'reference', index, node, ...PLAIN, hasGroups: true, hasReferences: true };
}

/** Builds an alternation. An alternation of two or more branches is always greedy. */
export function eitherNode(branches: readonly Node[]): Node {
  const [only = EMPTY] = branches;
  if (branches.length < 2) return only;
  const all = common(branches);
  return {
    kind: 'either',
    branches,
    ...all,
    prefers: 'long',
    isMixed: all.isMixed || branches.some((each) => each.prefers === 'short'),
  };
}

/**
 * Builds a non-capturing group. A lone backreference is wrapped, so that a following quantifier applies to the group
 * rather than directly to the backreference.
 */
export function enclosedNode(node: Node): Node {
  return node.kind === 'reference' ? { ...node, kind: 'either', branches: [node] } : node;
}

/**
 * Concatenates the parts of a branch. Adjacent parts with no groups and compatible greediness are merged into one
 * sequence.
 */
export function branchNode(parts: readonly Node[]): Node {
  const pieces: Node[] = [];
  let plain: Node[] = [];
  let prefers: Preference;
  const endPlain = (): void => {
    if (plain.length > 0) pieces.push(sequence(plain));
    plain = [];
    prefers = undefined;
  };
  for (const part of parts) {
    const isOpposed =
      prefers !== undefined && part.prefers !== undefined && part.prefers !== prefers;
    if (part.hasGroups || part.isMixed || isOpposed) {
      endPlain();
      pieces.push(part);
    } else {
      plain.push(part);
      prefers ??= part.prefers;
    }
  }
  endPlain();
  return pieces.length === 0 ? EMPTY : pieces.reduceRight((right, left) => concatNode(left, right));
}

function hasPreference(node: Node): boolean {
  return node.prefers !== undefined;
}

function sequence(parts: readonly Node[]): Node {
  const [only] = parts;
  return parts.length === 1 && only !== undefined
    ? only
    : { kind: 'sequence', parts, ...common(parts) };
}

function concatNode(left: Node, right: Node): Node {
  return { kind: 'concat', left, right, ...common([left, right]) };
}

/** Builds a repetition. `prefers` is undefined for a fixed count, which inherits the greediness of `node`. */
export function repeatNode(node: Node, min: number, max: number, prefers: Preference): Node {
  const inner = common([node]);
  const isMixed =
    inner.isMixed ||
    (prefers !== undefined && node.prefers !== undefined && prefers !== node.prefers);
  const whole = { ...inner, prefers: prefers ?? node.prefers, isMixed };
  if (min === 1 && max === 1 && (prefers === undefined || !isMixed)) return { ...node, ...whole };
  if (!node.hasGroups || node.hasReferences || min === 0)
    return { kind: 'repeat', node, min, max, ...whole };
  // Only the last iteration's captures count. So `x{m,n}` becomes `x{m-1,n-1}` without groups, followed by `x`.
  const others = withoutGroups(node);
  const before: Node = {
    kind: 'repeat',
    node: others,
    min: min - 1,
    max: max - 1,
    ...common([others]),
    prefers: whole.prefers,
    isMixed,
  };
  return { kind: 'concat', left: before, right: node, ...whole };
}

function withoutGroups(node: Node): Node {
  const plain = { hasGroups: false, hasReferences: false };
  switch (node.kind) {
    case 'group':
      return withoutGroups(node.node);
    case 'concat':
      return {
        ...node,
        left: withoutGroups(node.left),
        right: withoutGroups(node.right),
        ...plain,
      };
    case 'either':
      return { ...node, branches: node.branches.map(withoutGroups), ...plain };
    case 'repeat':
      return { ...node, node: withoutGroups(node.node), ...plain };
    default:
      return node;
  }
}

function common(nodes: readonly Node[]): Common {
  const prefers = nodes.find(hasPreference)?.prefers;
  return {
    prefers,
    isMixed: nodes.some(
      (node) => node.isMixed || (node.prefers !== undefined && node.prefers !== prefers),
    ),
    hasGroups: nodes.some((node) => node.hasGroups),
    hasReferences: nodes.some((node) => node.hasReferences),
  };
}
