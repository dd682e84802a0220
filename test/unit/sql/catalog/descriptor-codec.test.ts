/** Checks that the descriptors of earlier versions are read, and that those of later versions are rejected. */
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
  const later = bytesWith((text) => text.replace('"format":16', '"format":17'));
  expect(() => decodeDescriptor(later)).toThrow(
    expect.objectContaining({
      sqlState: 'XX000',
      message: expect.stringContaining('descriptor has unknown format 17') as string,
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

it('reads a called function, also as the record type of version 4, whose fields override its signature', () => {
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
  expect(decodeDescriptor(Buffer.from(text, 'utf8'))).toMatchObject({ checks: builder.checks });

  const fields = [INT8, BOOL].map((type) => ({ name: '', type }));
  const changed = text.replace(
    JSON.stringify(routine),
    JSON.stringify({ ...RECORD, fields, routine }),
  );
  expect(decodeDescriptor(Buffer.from(changed, 'utf8'))).toMatchObject({
    checks: [{ types: [{ ...routine, parameters: [{ mode: 'in', type: INT8 }] }] }],
  });
});
