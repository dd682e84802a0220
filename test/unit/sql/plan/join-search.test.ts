/** Tests the join order search: the orders that it finds, and how many alternatives it examines. */
import { describe, expect, it } from 'vitest';
import type { JoinGraph, JoinNode, JoinTree } from '../../../../sql/optimize/join-search.ts';
import { EXHAUSTIVE_PARTS_MAX, searchOrder } from '../../../../sql/optimize/join-search.ts';

function table(rows: number, more: Partial<JoinNode> = {}): JoinNode {
  return { rows, factor: rows, cost: rows, needs: [], lookUps: [], ...more };
}

/**
 * Each triple `[a, b, distinct]` is an equijoin of relations `a` and `b`, on columns with `distinct` different values.
 */
function equal(...pairs: readonly (readonly [number, number, number])[]): JoinGraph['equalities'] {
  return pairs.map(
    ([a, b, distinct]) =>
      new Map([
        [a, distinct],
        [b, distinct],
      ]),
  );
}

function orderOf(graph: Partial<JoinGraph>): string {
  return shown(searchOrder({ nodes: [], equalities: [], ties: [], ...graph }).tree);
}

function shown(tree: JoinTree): string {
  return typeof tree === 'number' ? String(tree) : `(${shown(tree.left)} ${shown(tree.right)})`;
}

describe('the join order', () => {
  it('starts with selective joins, and joins small tables to each other first', () => {
    const nodes = [table(1e6), table(1e5), table(10), table(1e4), table(5)];
    const equalities = equal([0, 1, 1e5], [1, 2, 1e3], [0, 3, 1e4], [3, 4, 100]);
    expect(orderOf({ nodes, equalities })).toBe('((0 (1 2)) (3 4))');
  });

  it('uses index lookups when the outer side has few rows', () => {
    const lookUps = [{ equalities: [1], ties: [], cost: 20 }];
    const equalities = equal([0, 1, 1e5], [0, 2, 1e4]);
    expect(orderOf({ nodes: [table(1e6), table(10), table(100)], equalities })).toBe('((0 1) 2)');
    const nodes = [table(1e6, { lookUps }), table(10), table(100)];
    expect(orderOf({ nodes, equalities })).toBe('((0 2) 1)');
  });

  it('places a semi join after the tables that it needs, where the fewest rows remain', () => {
    const test = table(1e5, { factor: 0.5, needs: [0] });
    const nodes = [table(1e6), table(10), test];
    const ties = [{ nodes: [2, 0], fraction: 1, isEquality: true }];
    expect(orderOf({ nodes, equalities: equal([0, 1, 1e4]), ties })).toBe('((0 1) 2)');
    expect(orderOf({ nodes, equalities: equal([0, 1, 10]), ties })).toBe('((0 2) 1)');
  });

  it('puts cross joins last', () => {
    const nodes = [table(3), table(1e4), table(2), table(1e4)];
    expect(orderOf({ nodes, equalities: equal([0, 1, 3], [2, 3, 1e4]) })).toBe('((2 3) (0 1))');
  });

  it('makes an early cross join only of relations that provably have one row', () => {
    const equalities = equal([0, 1, 10], [0, 2, 10]);
    const lookUps = [{ equalities: [0, 1], ties: [], cost: 20 }];
    const nodes = (isSingle: boolean): JoinNode[] => [
      table(1e6, { lookUps }),
      table(1, { isSingle }),
      table(1, { isSingle }),
    ];
    expect(orderOf({ nodes: nodes(true), equalities })).toContain('(1 2)');
    expect(orderOf({ nodes: nodes(false), equalities })).not.toContain('(1 2)');
  });

  it('handles a semi join that depends on several tables', () => {
    const nodes = [table(100), table(100), table(10, { factor: 0.1, needs: [0, 1] })];
    const ties = [{ nodes: [2, 0, 1], fraction: 1, isEquality: false }];
    expect(orderOf({ nodes, ties })).toBe('((0 1) 2)');
  });
});

describe('the number of join search steps is bounded for', () => {
  const chain = (n: number): JoinGraph['equalities'] =>
    equal(...Array.from({ length: n - 1 }, (_, i) => [i, i + 1, 1000] as const));
  const star = (n: number): JoinGraph['equalities'] =>
    equal(...Array.from({ length: n - 1 }, (_, i) => [0, i + 1, 1000] as const));
  const clique = (n: number): JoinGraph['equalities'] => [
    new Map(Array.from({ length: n }, (_, i) => [i, 1000])),
  ];

  it.each([
    ['a chain', chain, 700, 700],
    ['a star', star, 5000, 5000],
    ['all by one column', clique, 14_000, 20_000],
  ])('%s', (_name, equalities, few, many) => {
    const steps = (n: number): number => {
      const nodes = Array.from({ length: n }, (_, i) => table(1000 + i));
      return searchOrder({ nodes, equalities: equalities(n), ties: [] }).steps;
    };
    expect(steps(EXHAUSTIVE_PARTS_MAX.usual)).toBeLessThan(few);
    expect(steps(64)).toBeLessThan(many);
  });
});
