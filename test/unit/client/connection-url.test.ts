/** Tests the parsing of connection URLs. */
import { expect, it } from 'vitest';
import { parseConnectionUrl } from '../../../src/app/client/connection-url.ts';

const PLAIN = { host: 'db', port: 7432, user: 'quorate', database: 'quorate' };

it.each([
  ['postgres://db', PLAIN],
  [
    'postgresql://ann:p%40ss@db:5/shop',
    { ...PLAIN, port: 5, user: 'ann', password: 'p@ss', database: 'shop' },
  ],
  ['postgres://[::1]:5', { ...PLAIN, host: '::1', port: 5 }],
  ['postgres://x:5/?host=/run/quorate', { ...PLAIN, host: '/run/quorate', port: 5 }],
  ['postgres://db?sslmode=disable', PLAIN],
  ['postgres://db?sslmode=require', { ...PLAIN, tls: { ca: undefined } }],
])('%s', (url, options) => {
  expect(parseConnectionUrl(url)).toEqual(options);
});

it.each([
  ['db:5432', 'is not a connection URL'],
  ['postgres://ann:100%@db', 'invalid percent-encoding in the URL: write a literal % as %25'],
  ['postgres://db?sslmode=verify-full', 'needs sslrootcert=FILE'],
  ['postgres://db?sslmode=prefer', 'sslmode must be disable, require or verify-full'],
  ['postgres://db?sslrootcert=/nowhere', 'cannot read sslrootcert=/nowhere'],
])('%s: %s', (url, message) => {
  expect(() => parseConnectionUrl(url)).toThrow(message);
});
