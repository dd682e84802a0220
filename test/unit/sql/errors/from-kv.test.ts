import { expect, it } from 'vitest';
import { fromKv } from '../../../../sql/errors/from-kv.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';

it.each([
  ['conflict', '40001'],
  ['ambiguous', '40003'],
  ['unavailable', '58000'],
  ['too_old', '72000'],
  ['too_large', '54000'],
] as const)('reports the cause of %s as a sentence in the detail of %s', (code, sqlState) => {
  expect(fromKv(new KvError(code, 'the cause'))).toMatchObject({ sqlState, detail: 'The cause.' });
});
