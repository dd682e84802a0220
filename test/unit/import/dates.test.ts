/** Tests the parsing of dates and times in common notations, both day-first and month-first. */
import { expect, it } from 'vitest';
import { readMoment } from '../../../src/app/import/columns/dates.ts';

const same = (text: string, moment: string): [string, string, string] => [text, moment, moment];

it.each([
  same('2024-01-31', '2024-01-31'),
  same('2024/1/31', '2024-01-31'),
  same('31.01.2024', '2024-01-31'),
  same('1.2.2024', '2024-02-01'),
  ['01/02/2024', '2024-02-01', '2024-01-02'],
  ['31/01/2024', '2024-01-31', undefined],
  ['1/31/2024', undefined, '2024-01-31'],
  ['5-6-2024', '2024-06-05', '2024-05-06'],
  same('31.01.24', '2024-01-31'),
  same('31.01.99', '1999-01-31'),
  ['31.01.45', undefined, undefined],
  ['24-01-15', '2015-01-24', undefined],
  ['Room 12 May 2024', undefined, undefined],
  ['before 3 May 2024', undefined, undefined],
  same('Mar 5, 2024', '2024-03-05'),
  same('mar. 5 mars 2024', '2024-03-05'),
  ['2024-01-31 10:30-18:00', undefined, undefined],
  ['30.02.2024', undefined, undefined],
  same('29.02.2024', '2024-02-29'),
  same('31 Jan 2024', '2024-01-31'),
  same('31-Jan-24', '2024-01-31'),
  same('31. Januar 2024', '2024-01-31'),
  same('1 août 2024', '2024-08-01'),
  same('3 de marzo de 2024', '2024-03-03'),
  same('January 31, 2024', '2024-01-31'),
  same('Jan 31st, 2024', '2024-01-31'),
  same('Wed, 31 Jan 2024 10:30:00 GMT', '2024-01-31 10:30:00+00:00'),
  same('2024-01-31T10:30:00Z', '2024-01-31 10:30:00+00:00'),
  same('2024-01-31 10:30:00.123+05:30', '2024-01-31 10:30:00.123+05:30'),
  same('2024-01-31T10:30:00-0500', '2024-01-31 10:30:00-05:00'),
  same('31.01.2024 08:05', '2024-01-31 08:05:00'),
  ['1/31/2024 12:05 AM', undefined, '2024-01-31 00:05:00'],
  same('10:30', '10:30:00'),
  same('1:05:09 pm', '13:05:09'),
  ['25:00', undefined, undefined],
  ['12.5', undefined, undefined],
  ['3 Birnen 2024', undefined, undefined],
  ['1.2.3', undefined, undefined],
])('%j is %j with the day first, %j with the month first', (text, dayFirst, monthFirst) => {
  expect([readMoment(text, 'dmy'), readMoment(text, 'american')]).toEqual([dayFirst, monthFirst]);
});

it('follows the date order that the user specifies, including for dates with periods', () => {
  expect(readMoment('01.02.2024', 'mdy')).toBe('2024-01-02');
  expect(readMoment('24/01/15', 'ymd')).toBe('2024-01-15');
  expect(readMoment('24/01/2015', 'ymd')).toBeUndefined();
});
