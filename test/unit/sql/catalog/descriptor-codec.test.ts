/** Checks that descriptors are stored as earlier versions expect them, and that those of later versions are rejected. */
import { expect, it } from 'vitest';
import {
  decodeDescriptor,
  encodeDescriptor,
} from '../../../../sql/catalog/store/descriptor-codec.ts';
import { TableBuilder } from '../../../../sql/catalog/tables/table-builder.ts';
import { BOOL, INT4, INT8, RECORD } from '../../../../sql/types/sql-type.ts';
import type { RoutineDescriptor } from '../../../../sql/catalog/routines/routines.ts';
import { ROUTINE_DEFAULTS } from '../../../../sql/catalog/routines/routines.ts';

function bytesWith(change: (text: string) => string): Uint8Array {
  const builder = TableBuilder.create(20000, 'public', 't');
  builder.addColumn({ name: 'a', type: INT4 });
  const text = Buffer.from(encodeDescriptor(builder.finish())).toString('utf8');
  const changed = change(text);
  expect(changed).not.toBe(text);
  return Buffer.from(changed, 'utf8');
}

it('rejects an unknown descriptor format', () => {
  const later = bytesWith((text) => text.replace('"format":1', '"format":999'));
  expect(() => decodeDescriptor(later)).toThrow(
    expect.objectContaining({
      sqlState: 'XX000',
      message: expect.stringContaining('descriptor has unknown format 999') as string,
    }),
  );
});

it('rejects a column of an unknown type', () => {
  const later = bytesWith((text) => text.replaceAll('"oid":23,', '"oid":9999,'));
  expect(() => decodeDescriptor(later)).toThrow(
    expect.objectContaining({
      sqlState: 'XX000',
      message: expect.stringContaining('unknown type 9999') as string,
    }),
  );
});

it('writes tables with row security so that earlier versions refuse them', () => {
  const builder = TableBuilder.create(20000, 'public', 't');
  builder.rowSecurity = { isEnabled: true, isForced: false, policies: [] };
  const table = builder.finish();
  const bytes = encodeDescriptor(table);
  expect(JSON.parse(Buffer.from(bytes).toString('utf8'))).toMatchObject({ format: 8 });
  expect(decodeDescriptor(bytes)).toMatchObject({ rowSecurity: table.rowSecurity });
});

it('marks a table with the highest format that one of its parts needs', () => {
  const builder = TableBuilder.create(20000, 'public', 't');
  builder.addColumn({ name: 'a', type: INT4 });
  const plain = builder.finish();
  const columns = plain.columns.map((column) => ({ ...column, generatedSql: '1' }));
  const bytes = encodeDescriptor({ ...plain, columns, triggers: [] });
  expect(JSON.parse(Buffer.from(bytes).toString('utf8'))).toMatchObject({ format: 14 });
});

it('stores a called function as a record type, whose fields override its signature', () => {
  const routine: RoutineDescriptor = {
    ...ROUTINE_DEFAULTS,
    id: 20001,
    schema: 'public',
    name: 'f',
    word: 'function',
    parameters: [{ mode: 'in', type: INT4 }],
    result: BOOL,
    returnsSet: false,
    language: 'sql',
    body: 'select true',
  };
  const builder = TableBuilder.create(20000, 'public', 't');
  builder.checks = [{ name: 'c', sql: 'public.f(1)', types: [routine] }];
  const text = Buffer.from(encodeDescriptor(builder.finish())).toString('utf8');
  const fields = [INT4, BOOL].map((type) => ({ name: '', type }));
  expect(text).toContain(JSON.stringify({ types: [{ ...RECORD, fields, routine }] }).slice(1, -1));

  // An older release changes a type only in the fields.
  const changed = text.replace(JSON.stringify(fields[0]), JSON.stringify({ name: '', type: INT8 }));
  expect(decodeDescriptor(Buffer.from(changed, 'utf8'))).toMatchObject({
    checks: [{ types: [{ ...routine, parameters: [{ mode: 'in', type: INT8 }] }] }],
  });
});
