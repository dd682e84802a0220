/** Tests which backup locations a statement may name. */
import { expect, it } from 'vitest';
import { parseBackupLocation } from '../../../base/kv/backup-location.ts';

it.each([
  ['file:nightly', 'file:nightly'],
  ['FILE:a/B.1//', 'file:a/B.1'],
  ['S3://my.bucket/', 's3://my.bucket'],
  ['s3://bucket/a/b_c/', 's3://bucket/a/b_c'],
])('%s is %s', (text, canonical) => {
  expect(parseBackupLocation(text).canonical).toBe(canonical);
});

const BAD_KINDS = ['', 'nightly', '/tmp/x', 'http://host/x', ' file:x', 's3:bucket'];
const BAD_PATHS = ['.', '..', '../x', 'a/../..', '/x', '///x', 'a//b', '%2e%2e', '..\\x', 'C:x'];
const BAD_NAMES = ['a\0', 'a\n', '~', '\uff0e', 'x'.repeat(201), 'x/'.repeat(300)];
const BAD_BUCKETS = ['', '/x', 'host:9000/x', 'Bucket', 'a..b', '[::1]/x'];

it.each([
  'file:',
  ...BAD_KINDS,
  ...[...BAD_PATHS, ...BAD_NAMES].flatMap((path) => [`file:${path}`, `s3://bucket/${path}`]),
  ...BAD_BUCKETS.map((bucket) => `s3://${bucket}`),
])('refuses %j', (text) => {
  expect(() => parseBackupLocation(text)).toThrow(
    expect.objectContaining({ code: 'bad_location' }),
  );
});

it.each([
  's3://key:hunter2@bucket/x',
  's3://bucket/x?AWS_SECRET_ACCESS_KEY=hunter2',
  's3://key:hunter2/bucket',
  'https://key:hunter2@host/x',
  'key:hunter2',
])('does not quote the secret in %s', (text) => {
  expect(() => parseBackupLocation(text)).toThrow(/^(?!.*hunter2).*backup location/);
});
