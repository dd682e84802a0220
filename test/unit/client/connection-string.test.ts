/** Tests how connection strings become the options of a connection. */
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import {
  addressesOf,
  connectOptionsOf,
  parametersFrom,
} from '../../../src/app/client/connection-parameters.ts';
import { parseConnectionString } from '../../../src/app/client/connection-string.ts';
import type { ConnectOptions } from '../../../src/app/client/login.ts';

function optionsOf(text: string): ConnectOptions[] {
  const parameters = parametersFrom(parseConnectionString(text).values, () => '--url');
  return addressesOf(parameters).map((address) => connectOptionsOf(parameters, address));
}

it.each<[string, ...object[]]>([
  [
    'postgres://db',
    { host: 'db', port: 7432, user: 'quorate', database: 'quorate', tls: { isOptional: true } },
  ],
  [
    'postgresql://ann:p%40s@s@db:5/shop',
    { port: 5, user: 'ann', password: 'p@s@s', database: 'shop' },
  ],
  ['postgres://[::1]:5,b', { host: '::1', port: 5 }, { host: 'b', port: 7432 }],
  ['postgres://x:5/?host=/run/q&sslmode=require', { host: '/run/q', port: 5, tls: undefined }],
  [
    'postgres://%2Frun%2Fq?user=a@b&connect_timeout=0',
    { host: '/run/q', user: 'a@b', timeoutMs: undefined },
  ],
  ['postgres://db?sslmode=disable', { tls: undefined }],
  ['postgres://db?sslmode=require', { tls: { ca: undefined, isOptional: false } }],
  [
    `postgres://db?sslrootcert=${fileURLToPath(import.meta.url)}`,
    { tls: { ca: expect.any(String), isOptional: false, skipsHostCheck: false } },
  ],
  ['a:1, [::1]:2', { host: 'a', port: 1 }, { host: '::1', port: 2 }],
  [
    String.raw`host=a,b port = 5 password='it\'s a' dbname=''`,
    { port: 5, password: "it's a" },
    { host: 'b', port: 5, database: 'quorate' },
  ],
])('%s', (text, ...options) => {
  expect(optionsOf(text)).toMatchObject(options);
});

it.each([
  ['postgre://ann:secret@db', 'is not HOST:PORT or a connection URL'],
  ['postgres://ann:secret%@db', 'write a literal % as %25'],
  ['postgres://ann:12/secret@db', 'the URL is ambiguous'],
  ['postgres://ann:12?secret@db', 'the URL is ambiguous'],
  ['postgres://ann:secret', 'is not HOST, HOST:PORT'],
  ["password='secret", 'is not a list of NAME=VALUE'],
  ['port=70000', 'the port in --url must be a number'],
  ['host=a,b,c port=1,2', 'has 2 ports'],
  ['service=prod', 'service is not supported'],
  ['sslmode=on', 'sslmode in --url must be one of'],
  ['sslrootcert=/nowhere', 'cannot read sslrootcert=/nowhere (from --url)'],
])('%s: %s', (text, message) => {
  expect(() => optionsOf(text)).toThrow(message);
  expect(() => optionsOf(text)).not.toThrow('secret');
});
