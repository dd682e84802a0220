import { describe, expect, it } from 'vitest';
import { run } from '../../../../base/steps.ts';
import {
  decodeDescriptor,
  encodeDescriptor,
} from '../../../../sql/catalog/store/descriptor-codec.ts';
import type { TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import { LocalKv } from '../../../support/local-kv.ts';
import { schemaBench } from '../../../support/sql-schema.ts';

const TABLE = 'CREATE TABLE t (a int PRIMARY KEY, b int UNIQUE DEFAULT 7, CHECK (b > 0))';

function oidsOf({ id, columns, primary, indexes, checks }: TableDescriptor): unknown[] {
  const ofIndexes = [primary, ...indexes].flatMap((index) => [index.oid, index.constraintOid]);
  const oids = [id, ...columns.map((column) => column.defaultOid), ...ofIndexes];
  return [...oids, ...checks.map((check) => check.oid)].filter((oid) => oid !== undefined);
}

function withoutOids(table: TableDescriptor): TableDescriptor {
  const names = new Set(['oid', 'constraintOid', 'defaultOid']);
  const isType = (value: object): boolean => 'modifier' in value;
  const strip = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null || isType(value)) return value;
    if (Array.isArray(value)) return value.map(strip);
    const kept = Object.entries(value).filter(([name]) => !names.has(name));
    return Object.fromEntries(kept.map(([name, each]) => [name, strip(each)]));
  };
  return strip(table) as TableDescriptor;
}

describe("OIDs of a table's objects", () => {
  it('are unique, and do not change when the table is altered', async () => {
    const bench = schemaBench(new LocalKv());
    await bench.ddl(TABLE);
    const before = oidsOf(await bench.table('t'));
    expect(before).toHaveLength(7);
    expect(new Set(before).size).toBe(7);
    await bench.ddl('TRUNCATE t');
    await bench.ddl('ALTER TABLE t ADD COLUMN c int UNIQUE');
    const after = oidsOf(await bench.table('t'));
    expect(after).toEqual(expect.arrayContaining(before));
    expect(new Set(after).size).toBe(9);
  });

  it('are derived from their position for a descriptor that was stored without them', async () => {
    const bench = schemaBench(new LocalKv());
    await bench.ddl(TABLE);
    const old = encodeDescriptor(withoutOids(await bench.table('t')));
    const table = decodeDescriptor(old) as TableDescriptor;
    expect(oidsOf(table)).toEqual([table.id, ...[0, 1, 2, 3, 4, 5].map((n) => 0x8000_0000 + n)]);
    expect(decodeDescriptor(encodeDescriptor(table))).toEqual(table);
  });

  it('are also assigned to schemas, in increasing order', async () => {
    const bench = schemaBench(new LocalKv());
    await bench.ddl('CREATE SCHEMA one');
    const before = await run(bench.catalog.version());
    await bench.ddl('CREATE SCHEMA two');
    expect(await run(bench.catalog.version())).not.toBe(before);
    const [one, two] = await run(bench.catalog.entries.schemas());
    expect(one).toMatchObject({ name: 'one', oid: expect.any(Number) as number });
    expect(two?.oid).toBeGreaterThan(one?.oid ?? Infinity);
  });
});
