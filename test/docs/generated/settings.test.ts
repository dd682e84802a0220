/** Generates docs/reference/settings.md from the definitions of the node flags and the session settings. */
import { expect, it } from 'vitest';
import { COMPATIBILITY_SETTINGS } from '../../../sql/session/settings/compatibility-settings.ts';
import { ALL_SETTINGS } from '../../../sql/session/settings/setting-definitions.ts';
import type { SettingDefinition } from '../../../sql/session/settings/setting-kinds.ts';
import { SUPERUSER_SETTINGS } from '../../../sql/session/settings/superuser-settings.ts';
import { ACCESS_FLAGS } from '../../../src/bin/cli/access-flags.ts';
import { SETTING_FLAGS } from '../../../src/bin/cli/setting-flags.ts';
import { flagTable } from './flag-table.ts';
import { codeBlock, expectPage, prose, table } from './page.ts';

const READ_ONLY = ALL_SETTINGS.filter(({ fixed }) => fixed !== undefined);
const CHANGEABLE = ALL_SETTINGS.filter(({ fixed }) => fixed === undefined);

/** Settings that do nothing, although their descriptions do not begin with "Has no effect". */
const ALSO_WITHOUT_EFFECT = ['default_transaction_deferrable'];

function hasEffect({ name, description }: SettingDefinition): boolean {
  if (description === undefined || ALSO_WITHOUT_EFFECT.includes(name)) return false;
  return !description.startsWith('Has no effect');
}

function defaultOf({ defaultValue }: SettingDefinition): string {
  return defaultValue === '' ? 'empty' : `\`${defaultValue}\``;
}

/** Formats the settings that have a description as a table, and lists the others with their defaults. */
function settingBlocks(settings: readonly SettingDefinition[]): string[] {
  const rows = settings.flatMap((setting) => {
    const { name, description } = setting;
    if (description === undefined) return [];
    const text = description.replaceAll(/--[a-z]+|\b[a-z]+_\w+|[<>]*%[<>]*/g, '`$&`');
    const note = SUPERUSER_SETTINGS.has(name) ? ' Only superusers can change it.' : '';
    return [[`\`${name}\``, defaultOf(setting), text + note]];
  });
  const others = settings
    .filter(({ description }) => description === undefined)
    .map((setting) => `\`${setting.name}\` (${defaultOf(setting)})`);
  return [
    table(['Setting', 'Default', 'Description'], rows),
    ...(others.length === 0
      ? []
      : [prose(`The others, with their defaults: ${others.join(', ')}.`)]),
  ];
}

it('only compatibility settings are listed as having no effect for lack of a description', () => {
  const compatible = new Set(COMPATIBILITY_SETTINGS.map(({ name }) => name));
  const undescribed = CHANGEABLE.filter(({ description }) => description === undefined);
  expect(undescribed.map(({ name }) => name).filter((name) => !compatible.has(name))).toEqual([]);
});

it('settings.md describes the node and session settings', async () => {
  await expectPage('settings.md', {
    title: 'Settings',
    source: 'the flags in `src/bin/cli` and the definitions in `sql/session/settings`',
    blocks: [
      'A node setting is a flag of `quorate start`:',
      codeBlock('sh', 'quorate start --data /var/lib/quorate --memory 4GiB --history 3600'),
      'A session setting is changed with SQL, as in PostgreSQL:',
      codeBlock('sql', "SET statement_timeout = '5s';", 'SHOW statement_timeout;'),
      '## Node settings',
      prose(
        '[`quorate start`](cli.md#quorate-start) and [`quorate demo`](cli.md#quorate-demo) accept these flags. A ' +
          'node saves each value in `node.json`, and keeps it at later starts until the flag is given again. The ' +
          'default applies only if the flag has never been given.',
      ),
      flagTable(SETTING_FLAGS),
      prose(
        'The flags marked "for benchmarks" never weaken isolation or durability, and nodes need not agree on them. ' +
          '`--contention-off` and `--shortcuts-off` can change which statements wait or fail. For example, optimistic ' +
          'locks [move waits and errors to `COMMIT`](transactions.md#uncontended-rows).',
      ),
      '### Client access',
      prose(
        'Only `quorate start` accepts these flags. They are saved in the same way. See ' +
          '[security](../operate/secure.md).',
      ),
      flagTable(ACCESS_FLAGS),
      '## Session settings',
      prose(
        'Quorate acts on these settings. Change one with `SET`, with `SET LOCAL` for one transaction, with `ALTER ROLE ... SET` for new ' +
          'sessions, or with a startup parameter of the connection. `SHOW ALL` lists the current values.',
      ),
      ...settingBlocks(CHANGEABLE.filter(hasEffect)),
      '## Read-only settings',
      prose(
        'Clients and monitoring tools can read these settings, but `SET` cannot change them. Some, such as `port`, ' +
          '`ssl` and `is_superuser`, show the actual value for the node or session instead of the one listed here.',
      ),
      ...settingBlocks(READ_ONLY),
      '## Settings accepted only for compatibility',
      prose(
        'Quorate validates, stores and shows these settings, so that PostgreSQL clients and dumps work. They have no ' +
          'effect. For example, `enable_seqscan = off` does not change a plan, and a commit is durable even with ' +
          '`synchronous_commit = off`. A value that would change query results in PostgreSQL, such as ' +
          '`transform_null_equals = on`, is rejected with `0A000`.',
      ),
      ...settingBlocks(CHANGEABLE.filter((each) => !hasEffect(each))),
    ],
  });
});
