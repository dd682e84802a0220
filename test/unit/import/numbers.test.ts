/** Tests the parsing of numbers in common notations, with a decimal point and with a decimal comma. */
import { expect, it } from 'vitest';
import { isCode, readNumber } from '../../../src/app/import/columns/numbers.ts';

it.each([
  ['12', '12', '12'],
  ['-7', '-7', '-7'],
  ['12.5', '12.5', undefined],
  ['12,5', undefined, '12.5'],
  ['.5', '0.5', undefined],
  ['1.234', '1.234', '1234'],
  ['1,234', '1234', '1.234'],
  ['0.512', '0.512', undefined],
  ['1234.567', '1234.567', undefined],
  ['1,234,567.8', '1234567.8', undefined],
  ['1.234.567,8', undefined, '1234567.8'],
  ['1\u202f234,5', undefined, '1234.5'],
  ["1'234.50", '1234.50', undefined],
  ['12 34', undefined, undefined],
  ['1,23,4', undefined, undefined],
  ['\u22125', '-5', '-5'],
  ['5-', '-5', '-5'],
  ['5,-', undefined, undefined],
  ['5.-', undefined, undefined],
  ['-5-', undefined, undefined],
  ['1.5e-7', '1.5e-7', undefined],
  ['NaN', 'NaN', 'NaN'],
  ['-inf', '-Infinity', '-Infinity'],
  ['', undefined, undefined],
  ['-', undefined, undefined],
  ['.', undefined, undefined],
  ['(7.25)', '-7.25', undefined],
  ['(-7)', undefined, undefined],
  ['($1,234.50)', '-1234.50', undefined],
  ['-$5', '-5', '-5'],
  ['1.234,50\u00a0€', undefined, '1234.50'],
  ['1$2', undefined, undefined],
  ['€', undefined, undefined],
  ['１２．５', '12.5', undefined],
  ['12 kg', undefined, undefined],
])('%j is %j with a decimal point, %j with a decimal comma', (text, point, comma) => {
  expect([readNumber(text, '.'), readNumber(text, ',')]).toEqual([point, comma]);
});

it('treats digits with a leading zero or plus sign as a code, not a number', () => {
  const codes = ['01067', '-01', '+49301234', '1E5', '(3)', '０１０'];
  const numbers = ['0', '0.5', '-0,5', '10', '1E+05', '1.5E5'];
  expect([codes, numbers].map((texts) => texts.map(isCode))).toEqual([
    codes.map(() => true),
    numbers.map(() => false),
  ]);
});
