/** Checks that a descriptor written by a later version is rejected, with an error for the statement that needs it. */
import { expect, it } from 'vitest';
import {
  decodeDescriptor,
  encodeDescriptor,
} from '../../../../sql/catalog/store/descriptor-codec.ts';
import { TableBuilder } from '../../../../sql/catalog/tables/table-builder.ts';
import { INT4 } from '../../../../sql/types/sql-type.ts';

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
