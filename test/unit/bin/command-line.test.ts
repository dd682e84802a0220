/** Checks that the command lines of earlier releases keep their meaning, and tests the help and the usage errors. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { ACCESS_FLAGS } from '../../../src/bin/cli/access-flags.ts';
import { helpOf, parseCommandLine } from '../../../src/bin/cli/command-line.ts';
import { QUORATE } from '../../../src/bin/cli/commands.ts';
import { BENCH_SCRIPT, NPM_RUN } from '../../../src/bin/cli/project-benchmarks.ts';
import { SETTING_FLAGS } from '../../../src/bin/cli/setting-flags.ts';
import { runCommandLine } from '../../support/command-line.ts';

afterEach(() => void vi.restoreAllMocks());

/** Splits a command line at spaces outside double quotes. */
function words(line: string): string[] {
  return (line.match(/"[^"]*"|\S+/g) ?? []).map((word) => word.replaceAll('"', ''));
}

describe('command lines of earlier releases', () => {
  it.each<[line: string, command: string, flags: object, operands?: string[]]>([
    [
      'demo',
      'demo',
      { data: './quorate-data', nodes: 3, 'sql-port': '7432', 'restart-after': '5' },
    ],
    ['demo --nodes=5 --restart-after 0', 'demo', { nodes: 5, 'restart-after': '0' }],
    ['demo --restart-after=', 'demo', { 'restart-after': '' }],
    ['demo --nodes x --nodes 1 --memory 1GiB', 'demo', { nodes: 1, memory: '1GiB' }],
    ['start', 'start', { data: './quorate-node', 'sql-port': undefined, host: undefined }],
    ['start --data=--odd --certs=', 'start', { data: '--odd', certs: '' }],
    ['start --data start --host help', 'start', { data: 'start', host: 'help' }],
    ['start --listen a,b --listen=/tmp', 'start', { listen: ['a,b', '/tmp'] }],
    ['start --locality=region=eu,zone=a', 'start', { locality: 'region=eu,zone=a' }],
    ['start --nodes-per-host=3 --restart-after 1', 'start', { 'nodes-per-host': '3' }],
    [
      // A supervisor starts its nodes like this, and repeats --join.
      'start --data d --id 2 --host h --sql-port 1 --http-port 2 --init-nodes 1=h:3,2=h:4 --cluster-id c ' +
        '--join h:3,h:4 --peer-port 4 --join h:3 --raft-batch off --hba f',
      'start',
      { id: '2', 'init-nodes': '1=h:3,2=h:4', 'cluster-id': 'c', join: 'h:3', hba: 'f' },
    ],
    ['init --data d', 'init', { data: 'd' }],
    ['drain --data=d', 'drain', { data: 'd' }],
    ['rebuild --data d', 'rebuild', { data: 'd' }],
    ['accept-loss --data d', 'accept-loss', { data: 'd' }],
    ['recover --data a --data b --confirm t --plan p', 'recover', { data: ['a', 'b'], plan: 'p' }],
    ['node list', 'node list', { data: undefined, url: undefined, cancel: false }],
    ['node --data list add', 'node add', { data: 'list' }],
    ['node --cancel decommission 3', 'node decommission', { cancel: true }, ['3']],
    ['node replace --url u 2 --cancel', 'node replace', { url: 'u', cancel: true }, ['2']],
    ['cert --certs d ca --days 7', 'cert ca', { certs: 'd', days: 7, overwrite: false }],
    ['cert --overwrite node a,b --ca c --certs d', 'cert node', { overwrite: true }, ['a,b']],
    ['cert client --certs d -- -role', 'cert client', { certs: 'd' }, ['-role']],
    ['cert client help --certs d', 'cert client', {}, ['help']],
    ['sql -c "SELECT 1"', 'sql', { command: ['SELECT 1'] }],
    ['sql -cSELECT --url u', 'sql', { command: ['SELECT'], url: 'u' }],
    ['sql "--command=-- note"', 'sql', { command: ['-- note'] }],
    ['sql -c "--note that"', 'sql', { command: ['--note that'] }],
    ['import --text a f.csv --text b --dry-run', 'import', { text: ['a', 'b'] }, ['f.csv']],
    ['import --separator - -- -f.csv', 'import', { separator: '-' }, ['-f.csv']],
    [
      'migrate host=old --check -d shop',
      'migrate start',
      { check: true, dbname: 'shop' },
      ['host=old'],
    ],
    [
      'migrate back host=old --timeout 5',
      'migrate back',
      { timeout: 5, checksums: 'after' },
      ['host=old'],
    ],
    ['status --why --http a:1 --why', 'status', { why: true, http: 'a:1' }],
    ['doctor --user u --ca f', 'doctor', { user: 'u', ca: 'f' }],
    ['check -f.jsonl', 'check', {}, ['-f.jsonl']],
    ['sim --seeds 1..3 --trace', 'sim', { seeds: '1..3', seed: undefined, trace: true }],
    ['sim --scenarios', 'sim', { scenarios: true, scenario: undefined, minutes: undefined }],
    [
      'bench run bank --cross 5 --clients 2 --trips=one --set a=b --set c=d',
      'bench run',
      { clients: 2, set: ['a=b', 'c=d'], nodes: 3 },
      ['bank', '--cross', '5', '--trips=one'],
    ],
    ['bench list', 'bench list', {}],
    ['bench compare a b', 'bench compare', {}, ['a', 'b']],
    ['bench pipeline --quick', 'bench pipeline', { quick: true, seconds: undefined, out: '.' }],
    ['bench report --out p f', 'bench report', { out: 'p' }, ['f']],
  ])('quorate %s', (line, command, flags, operands = []) => {
    expect(parseCommandLine(words(line))).toMatchObject({ path: words(command), flags, operands });
  });

  it('leaves omitted settings undefined, so that a node keeps its saved values', () => {
    for (const command of ['start', 'demo']) {
      const { flags } = parseCommandLine([command]);
      const names = Object.keys({ ...SETTING_FLAGS, ...ACCESS_FLAGS });
      expect(names.filter((name) => flags[name] !== undefined)).toEqual([]);
    }
  });

  it.each([
    ['', 1, /^Usage: quorate \[options\]/],
    ['help', 0, /^Usage: quorate \[options\]/],
    ['-h', 0, /^Usage: quorate \[options\]/],
    ['help nothing', 0, /^Usage: quorate \[options\]/],
    ['--help start', 0, /^Usage: quorate start /],
    ['sql -h', 0, /^Usage: quorate sql /],
    ['sql -h db1 --help', 0, /^Usage: quorate sql /],
    ['status -h --json', 0, /^Usage: quorate status /],
    ['start -h', 0, /^Usage: quorate start /],
    ['demo --bad --config /nowhere --data --help', 0, /^Usage: quorate demo /],
    ['bench --help', 0, /^Usage: quorate bench \[command\]/],
    ['help bench run', 0, /^Usage: quorate bench run/],
    ['cert --certs d node --help', 0, /^Usage: quorate cert node \[options\] <hosts>[^]*--days/],
    ['--version', 0, /^quorate \d+\.\d+\.\d+\n$/],
  ])('quorate %s prints to standard output', async (line, exitCode, text) => {
    const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    expect(await runCommandLine(...words(line))).toBe(exitCode);
    expect(write.mock.calls.join('')).toMatch(text);
  });
});

describe('npm run bench', () => {
  const parse = (line: string) => parseCommandLine([BENCH_SCRIPT, ...words(line)], NPM_RUN);

  it.each<[line: string, command: string, flags: object, operands?: string[]]>([
    ['', 'compare-peers', { repeat: 3, seconds: 15, warmup: 8, only: undefined }],
    ['--only list --warmup 0', 'compare-peers', { only: 'list', warmup: 0 }],
    ['compare-peers --etcd-port 9', 'compare-peers', { 'etcd-port': 9, 'sql-port': 17432 }],
    ['a,b --repeat 1', 'compare-peers', { repeat: 1 }, ['a,b']],
    ['coord --only lock', 'coord', { only: 'lock', 'quorate-etcd-port': 17580 }],
    ['queue --steps 2', 'queue', { steps: 2, minutes: 30, backlog: 500 }],
    ['console --repetitions 2', 'console', { repetitions: 2, ranges: 1 }],
    ['placement --rows 1e3', 'placement', { rows: 1000, clients: 48 }],
    ['embedded --tables 2', 'embedded', { tables: 2, repeat: 5 }],
    ['round-trips --trace 2', 'round-trips', { trace: 2, processes: false }],
    ['scale --only order', 'scale', { only: 'order', nodes: '3,6,12' }],
    ['run bank --clients 2', 'run', { clients: 2 }, ['bank']],
  ])('-- %s', (line, command, flags, operands = []) => {
    expect(parse(line)).toMatchObject({ path: [BENCH_SCRIPT, command], flags, operands });
  });

  it('shows examples that it accepts', () => {
    const examples = (NPM_RUN.subcommands?.[0]?.subcommands ?? []).flatMap(({ name }) =>
      Array.from(helpOf([BENCH_SCRIPT, name], NPM_RUN).matchAll(/^ {2}npm run bench -- (.*)/gm)),
    );
    expect(examples.length).toBeGreaterThan(20);
    for (const [, line = ''] of examples) expect(parse(line).path[1]).toBe(words(line)[0]);
  });
});

it.each([
  ['bench scale', `unknown command 'scale'; see "quorate bench --help"`, 1],
  ['constructor', `unknown command 'constructor'; see "quorate --help"`, 1],
  ['node toString', `unknown command 'toString'; see "quorate node --help"`, 1],
  ['node', 'missing subcommand (list, add, decommission, replace); see "quorate node --help"', 1],
  [
    'start --hots a',
    `unknown option '--hots' (did you mean --host?); see "quorate start --help"`,
    1,
  ],
  ['start --data --join', `option '--data' argument missing; see "quorate start --help"`, 1],
  ['start --data -h', `option '--data' argument missing`, 1],
  ['sql --url= -c --url=u', `option '-c' argument missing`, 1],
  ['init', `required option '--data <dir>' not specified; see "quorate init --help"`, 1],
  ['drain', 'name exactly one node, with --data DIR or --url URL; see "quorate drain --help"', 1],
  ['stauts', `unknown command 'stauts' (did you mean status?); see "quorate --help"`, 1],
  ['--verison', '(did you mean --version?)', 1],
  ['--url u status', "the command's name must come before its flags", 1],
  ['demo --nodse 5', `(did you mean --nodes?); see "quorate demo --help"`, 1],
  ['init --dta d', '(did you mean --data?)', 1],
  ['status -data d', `unknown option '-data' (did you mean --data?)`, 1],
  ['sql --hepl', '(did you mean --help?)', 1],
  ['sql --ulr=postgres://a:secret@b', `unknown option '--ulr' (did you mean --url?);`, 1],
  ['postgres://a:secret@b', `unknown command 'postgres://a:***@b';`, 1],
  ['node lst --url u', '(did you mean list?)', 1],
  ['node list --ulr u', `(did you mean --url?); see "quorate node list --help"`, 1],
  ['backup jbos', `(did you mean jobs?); see "quorate backup --help"`, 1],
  ['sim --sedes 1..2', '(did you mean --seeds?)', 1],
  ['check --hlep f', '(did you mean --help?)', 2],
  ['demo --nodes=', '--nodes takes a whole number from 1 to', 1],
  ['demo 3', 'too many arguments', 1],
  ['demo secret', 'Expected 0 arguments but got 1; see', 1],
  ['check', `missing required argument 'file'; see "quorate check --help"`, 2],
])('quorate %s is a usage error', async (line, message, exitCode) => {
  const running = runCommandLine(...words(line));
  await expect(running).rejects.toThrow(message);
  await expect(running).rejects.toMatchObject({ exitCode });
});

describe('the help', () => {
  const commands = QUORATE.subcommands ?? [];

  it('lists each command on one line', () => {
    const lines = helpOf([]).replaceAll(/ +/g, ' ').split('\n');
    for (const { name, summary } of commands) expect(lines).toContain(` ${name} ${summary}`);
  });

  it('has valid examples for every command', () => {
    for (const { examples } of commands.flatMap((each) => [each, ...(each.subcommands ?? [])])) {
      expect(examples).not.toEqual([]);
      for (const example of examples) expect(() => parseCommandLine(words(example))).not.toThrow();
    }
  });
});
