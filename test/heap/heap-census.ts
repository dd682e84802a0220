/**
 * Measures the live data of this process from a heap snapshot. Unlike the heap's size, the result includes neither
 * garbage nor compiled code, so it does not depend on the timing of V8's collector and compilers.
 */
import { json } from 'node:stream/consumers';
import v8 from 'node:v8';
import { must } from '../../base/assert.ts';

interface Snapshot {
  readonly snapshot: {
    readonly meta: Record<'node_fields' | 'edge_fields', string[]> &
      Record<'node_types' | 'edge_types', [string[]]>;
  };
  readonly nodes: number[];
  readonly edges: number[];
  readonly strings: string[];
}

const ENGINE_TYPES = new Set(['code', 'object shape']);
const ENGINE_EDGES = new Set(['code', 'shared', 'scope_info', 'feedback_cell', 'map']);
/** A WeakMap's values are reached through their keys. Its capacity depends on the collector. */
const SKIPPED_CLASSES = new Set(['Census', 'WeakMap', 'WeakSet']);
const DATA_TYPES = /^(object|array|closure|regexp|bigint)$|string$/;
const CONTAINERS =
  /^(Object|Array|(Churn|Sorted|Layered)?(Map|Set)|\w+Cache|Entries|Charge|Promise|\w*(Array|Buffer))$|^system|[{ ]/;

/** Bytes by the field or variable that retains them, such as `PlanCache.#short`. */
export class Census extends Map<string, number> {}

/** Leaves out what only the `ignored` classes and fields retain. */
export async function takeCensus(ignored: ReadonlySet<string>): Promise<Census> {
  const {
    snapshot: { meta },
    nodes,
    edges,
    strings,
  } = (await json(v8.getHeapSnapshot())) as Snapshot;
  const [nodeWidth, edgeWidth] = [meta.node_fields.length, meta.edge_fields.length];
  const ofNode = (name: string): ((node: number) => number) => {
    const at = meta.node_fields.indexOf(name);
    return (node) => must(nodes[node * nodeWidth + at]);
  };
  const [typeOf, nameOf, sizeOf, edgeCountOf] = [
    ofNode('type'),
    ofNode('name'),
    ofNode('self_size'),
    ofNode('edge_count'),
  ];
  const firstEdges = [0];
  for (let node = 0; node < nodes.length / nodeWidth; node++)
    firstEdges.push(must(firstEdges[node]) + edgeCountOf(node) * edgeWidth);

  const census = new Census();
  // This is a breadth-first search, because the loop also visits the entries that it adds.
  const owners = new Map([[0, 'roots']]);
  for (const [node, owner] of owners) {
    const type = must(meta.node_types[0][typeOf(node)]);
    const name = type === 'object' ? must(strings[nameOf(node)]) : 'system';
    if (ENGINE_TYPES.has(type) || ignored.has(name) || SKIPPED_CLASSES.has(name)) continue;
    // Buffers are pooled and grow in large steps, so only the objects that wrap them count.
    if (owner !== 'roots' && DATA_TYPES.test(type))
      census.set(owner, (census.get(owner) ?? 0) + sizeOf(node));
    for (let at = must(firstEdges[node]); at < must(firstEdges[node + 1]); at += edgeWidth) {
      const kind = meta.edge_types[0][must(edges[at])];
      const target = must(edges[at + 2]) / nodeWidth;
      if (kind === 'weak' || owners.has(target)) continue;
      const label = must(strings[must(edges[at + 1])] ?? '');
      if (kind === 'internal' && ENGINE_EDGES.has(label)) continue;
      let next = owner;
      if (kind === 'context') next = label;
      else if (kind === 'property' && !CONTAINERS.test(name)) next = `${name}.${label}`;
      if (!ignored.has(next)) owners.set(target, next);
    }
  }
  return census;
}
