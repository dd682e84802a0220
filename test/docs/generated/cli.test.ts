/** Generates docs/reference/cli.md from the command definitions. */
import { it } from 'vitest';
import { ACCESS_FLAGS } from '../../../src/bin/cli/access-flags.ts';
import { QUORATE } from '../../../src/bin/cli/commands.ts';
import type { CommandDefinition, Flags } from '../../../src/app/flags/definition.ts';
import { SETTING_FLAGS } from '../../../src/bin/cli/setting-flags.ts';
import { flagTable } from './flag-table.ts';
import { codeBlock, expectPage, list, prose, table } from './page.ts';
import { CLUSTER_FLAGS } from '../../../src/bin/cli/cluster-flags.ts';

/** Flags that are described once, in another place. */
const SETTING_GROUPS: readonly (readonly [link: string, flags: Flags])[] = [
  ['[node settings](settings.md#node-settings)', SETTING_FLAGS],
  ['[client access settings](settings.md#client-access)', ACCESS_FLAGS],
  ['[flags that name a cluster](#naming-a-cluster)', CLUSTER_FLAGS],
];

/** The benchmarks are tools for developers, and their flags would fill a third of the page. */
const BENCH_HELP =
  '`quorate bench --help` lists the benchmarks, and `quorate bench NAME --help` shows the flags of one. ' +
  '[Benchmarks](../../bench/README.md) describes the method.';

function flagBlocks(flags: Flags): string[] {
  const all = Object.entries(flags);
  const own = all.filter(([name, flag]) => SETTING_GROUPS.every(([, of]) => of[name] !== flag));
  const links = SETTING_GROUPS.filter(([, of]) =>
    all.some(([name, flag]) => of[name] === flag),
  ).map(([link, of]) => {
    const names = Object.keys(of).map((name) => `\`--${name}\``);
    return prose(`It also accepts the ${link}: ${names.join(', ')}.`);
  });
  return own.length === 0 ? links : [flagTable(Object.fromEntries(own)), ...links];
}

function sectionOf(command: CommandDefinition, parents: readonly string[]): string[] {
  const { name, summary, details = '', examples, flags = {}, subcommands = [] } = command;
  const path = [...parents, name];
  const operands = Object.entries(command.operands ?? {});
  const isShared = subcommands.length > 0 && command.flags !== undefined;
  return [
    `${'#'.repeat(path.length)} ${path.join(' ')}`,
    prose(`${summary}. ${details}`),
    codeBlock('sh', ...examples.map((each) => `quorate ${each}`)),
    ...(operands.length === 0
      ? []
      : [list(operands.map(([syntax, text]) => `\`${syntax}\`: ${text}`))]),
    ...(isShared ? ['The subcommands share these flags:'] : []),
    ...flagBlocks(flags),
    ...(name === 'bench'
      ? [prose(BENCH_HELP)]
      : subcommands.flatMap((each) => sectionOf(each, path))),
  ];
}

it('cli.md is up to date', async () => {
  const commands = QUORATE.subcommands ?? [];
  await expectPage('cli.md', {
    title: 'Command line',
    source: 'the command definitions in `src/bin/cli`',
    blocks: [
      codeBlock(
        'sh',
        'quorate demo                # run three nodes on this machine',
        'quorate sql -c "SELECT 1"   # query them from another terminal',
        'quorate start --help        # show the flags of a command',
        'quorate --version',
      ),
      table(
        ['Command', 'Purpose'],
        commands.map(({ name, summary }) => [`[\`${name}\`](#quorate-${name})`, summary]),
      ),
      '## Naming a cluster',
      prose(
        'The commands that connect to a cluster share these flags, and read the `PG*` variables of psql. ' +
          '[Use the command line](../guide/command-line.md) explains which takes precedence, how scripts run, and ' +
          'what `status` prints.',
      ),
      flagTable(CLUSTER_FLAGS),
      '## Exit codes',
      table(
        ['Code', 'Meaning'],
        [
          ['0', 'Success.'],
          [
            '1',
            'Failure: a usage error, no connection, a failed statement, or a problem that the command checks for.',
          ],
          [
            '2',
            '`check`: a usage error, or a missing or malformed file. `start`: [a fatal error](error-codes.md#exit-codes-of-a-node).',
          ],
          [
            '3',
            '`sql`: an error ended a script, with `ON_ERROR_STOP` or `-1`. `start`: the node must be restarted to repair itself.',
          ],
          [
            '130, 143',
            'SIGINT (Ctrl-C) or SIGTERM interrupted the command. A node or a demo shuts down and exits with 0.',
          ],
        ],
      ),
      '## Flags and configuration files',
      prose(
        'Write a flag as `--name value` or `--name=value`. Use the second form for a value that starts with a ' +
          'dash. If a flag is given twice, the last value wins, unless its description says that it may be ' +
          'repeated.',
      ),
      prose(
        'Every command accepts `--config FILE`, which reads flags from a file with one `name = value` per line. ' +
          'Flags on the command line take precedence. A flag that may be repeated gets the values from both. ' +
          'A flag without a value, such as `--dry-run`, can be used only on the command line.',
      ),
      codeBlock(
        'ini',
        '# quorate start --config /etc/quorate.conf',
        'data = /var/lib/quorate',
        'join = db1:7532,db2:7532,db3:7532',
        'certs = /etc/quorate',
      ),
      ...commands.flatMap((each) => sectionOf(each, [QUORATE.name])),
    ],
  });
});
