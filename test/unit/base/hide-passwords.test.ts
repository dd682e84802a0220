import { describe, expect, it } from 'vitest';
import { hidePasswords } from '../../../base/hide-passwords.ts';

describe('hidePasswords', () => {
  it.each([
    [
      "CREATE SUBSCRIPTION s CONNECTION 'host=a password=secret' PUBLICATION p",
      'CREATE SUBSCRIPTION s CONNECTION ***',
    ],
    [
      "alter subscription s connection E'pass\\167ord=secret'",
      'alter subscription s connection ***',
    ],
    ['ALTER /* a */ SUBSCRIPTION s CONNECTION $x$secret$x$', 'ALTER ***'],
    [
      'CREATE SUBSCRIPTION s CONNECTION "host=a password=secret"',
      'CREATE SUBSCRIPTION s CONNECTION ***',
    ],
    [
      'CREATE SUBSCRIPTON s CONECTION host=a password=secret',
      'CREATE SUBSCRIPTON s CONECTION host=a password***',
    ],
    ['CREATE SUBSCRIPTION s postgres://ann:secret@a/b', 'CREATE SUBSCRIPTION s postgres***'],
    [
      "SELECT 1; CREATE SUBSCRIPTION s 'postgresql://a/b?password=secret'",
      'SELECT 1; CREATE SUBSCRIPTION s ***',
    ],
    [
      "DO $$ DECLARE p text := 'secret'; BEGIN EXECUTE format('ALTER SUBSCRIPTION s CONNECTION %L', p); END $$",
      'DO ***',
    ],
    [
      "CREATE USER ann WITH LOGIN ENCRYPTED PASSWORD'secret'",
      'CREATE USER ann WITH LOGIN ENCRYPTED PASSWORD***',
    ],
    ['ALTER ROLE ann PASSWORD secret', 'ALTER ROLE ann PASSWORD ***'],
    ["ALTER ROL ann PASSWORD 'secret", 'ALTER ROL ann PASSWORD ***'],
  ])('cuts %s', (text, shown) => {
    expect(hidePasswords(text)).toBe(shown);
  });

  it.each([
    "UPDATE users SET password = $1 WHERE name = 'ann'",
    "SELECT connection, 'password' FROM subscription WHERE host = 'a'",
    "ALTER SUBSCRIPTION s SKIP (lsn = '0/1')",
    "ALTER ROLE ann CONNECTION LIMIT 5 VALID UNTIL '2030-01-01'",
    "SELECT 'postgres://ann@a:5432/b'",
  ])('keeps %s', (text) => {
    expect(hidePasswords(text)).toBe(text);
  });
});
