/** Tests how the flags of `start` and `demo` become settings, and how `node.json` keeps them for later starts. */
import path from 'node:path';
import { describe, expect, it } from 'vitest';
import { SETTING_FLAGS, argumentsOf, settingsOf } from '../../../src/bin/cli/setting-flags.ts';
import type { NodeConfig } from '../../../src/app/node/config.ts';
import { sharesOf } from '../../../src/app/node/memory-shares.ts';
import {
  DEFAULT_SETTINGS,
  DEFER_NEVER,
  decodeConfig,
  encodeConfig,
} from '../../../src/app/node/config.ts';

const CONFIG: NodeConfig = {
  nodeId: 1,
  clusterId: 'c',
  host: 'h',
  sqlPort: 1,
  httpPort: 2,
  peerPort: 3,
  members: [{ id: 1, host: 'h', peerPort: 3 }],
  settings: DEFAULT_SETTINGS,
};

describe('settings flags', () => {
  it('change nothing when omitted', () => {
    expect(settingsOf({})).toEqual({});
    expect(argumentsOf(SETTING_FLAGS, {})).toEqual([]);
  });

  it('take on, off or a number', () => {
    const off = { 'raft-batch': 'off', 'raft-pipeline': 'off', 'group-commit': 'off' };
    expect(settingsOf(off)).toEqual({ raftBatch: 1, raftPipeline: 1, groupCommit: false });
    const on = { 'raft-batch': 'on', 'raft-pipeline': 'on', 'group-commit': 'on' };
    const { raftBatch, raftPipeline, groupCommit } = DEFAULT_SETTINGS;
    expect(settingsOf(on)).toEqual({ raftBatch, raftPipeline, groupCommit });
    const some = {
      'raft-batch': '16',
      'raft-pipeline': '4',
      retention: '60',
      reads: 'lease',
      history: '0',
      'feed-retention': '90',
    };
    const [batch, pipeline] = [{ raftBatch: 16 }, { raftPipeline: 4 }];
    const rest = { retentionMs: 60_000, historyMs: 0, feedRetentionMs: 90_000, usesLeases: true };
    expect(settingsOf(some)).toEqual({ ...batch, ...pipeline, ...rest });
  });

  it('configure range splitting and the dead-node timeout', () => {
    const given = { 'auto-split': 'off', 'range-size': '1GiB', 'dead-after': '60' };
    const settings = { autoSplit: false, rangeBytes: 1 << 30, deadAfterMs: 60_000 };
    expect(settingsOf(given)).toEqual({ ...settings, keepsTablesTogether: false });
    expect(() => settingsOf({ 'range-size': '64' })).toThrow('a size of 1MiB or more');
    expect(() => settingsOf({ 'dead-after': '0' })).toThrow('a number of seconds');
  });

  it('configure how long ranges are idle before they merge', () => {
    expect(settingsOf({ 'merge-after': '2' })).toEqual({ mergeAfterMs: 2000 });
    expect(() => settingsOf({ 'merge-after': '0' })).toThrow('--merge-after takes a number');
  });

  it('switch deferred changes on or off', () => {
    const { deferAfterWaits } = DEFAULT_SETTINGS;
    expect(settingsOf({ 'defer-updates': 'on' })).toEqual({ deferAfterWaits });
    expect(settingsOf({ 'defer-updates': 'off' })).toEqual({ deferAfterWaits: DEFER_NEVER });
  });

  it('switch mechanisms against contention off, and on again', () => {
    expect(settingsOf({ 'contention-off': 'order,deferral' })).toEqual({
      contentionOff: ['order', 'deferral'],
    });
    expect(settingsOf({ 'contention-off': 'none' })).toStrictEqual({ contentionOff: undefined });
    expect(() => settingsOf({ 'contention-off': 'order,' })).toThrow(
      'takes none or some of reservations',
    );
    expect(() => settingsOf({ 'contention-off': 'first-run' })).toThrow('not "first-run"');
    expect(() => settingsOf({ 'shortcuts-off': 'row-leases' })).toThrow('not "row-leases"');
  });

  it('set or clear the certificate directory', () => {
    expect(settingsOf({ certs: 'certs' })).toEqual({ certs: path.resolve('certs') });
    const settings = { ...DEFAULT_SETTINGS, ...settingsOf({ certs: '/c' }) };
    const known = decodeConfig(encodeConfig({ ...CONFIG, settings }), 'node.json').settings;
    expect(known.certs).toBe(path.resolve('/c'));
    const without = { ...known, ...settingsOf({ certs: 'off' }) };
    const later = decodeConfig(encodeConfig({ ...CONFIG, settings: without }), 'node.json');
    expect(later.settings.certs).toBeUndefined();
  });

  it("set or clear the node's locality", () => {
    expect(settingsOf({ locality: 'region=eu, zone=a' })).toEqual({ locality: 'region=eu,zone=a' });
    const settings = { ...DEFAULT_SETTINGS, locality: 'region=eu', ...settingsOf({}) };
    const known = decodeConfig(encodeConfig({ ...CONFIG, settings }), 'node.json').settings;
    expect(known.locality).toBe('region=eu');
    expect({ ...known, ...settingsOf({ locality: 'off' }) }.locality).toBeUndefined();
  });

  it.each([
    [{ locality: 'eu' }, 'such as region=eu,zone=a, or off: "eu" is not NAME=VALUE'],
    [{ certs: '' }, '--certs takes a directory, or off'],
    [{ 'raft-batch': '0' }, '--raft-batch takes on, off or a whole number from 1 to 4096'],
    [{ 'raft-pipeline': '1025' }, '--raft-pipeline takes on, off or a whole number from 1 to 1024'],
    [{ 'raft-pipeline': '' }, '--raft-pipeline takes'],
    [{ 'raft-batch': '1.5' }, '--raft-batch takes'],
    [{ autovacuum: 'no' }, '--autovacuum takes on or off'],
    [{ 'group-commit': '3' }, '--group-commit takes on or off'],
    [{ reads: 'stale' }, '--reads takes lease or quorum'],
    [{ retention: '0' }, '--retention takes a number of seconds'],
    [{ history: '' }, '--history takes a number of seconds'],
    [{ memory: '512MB' }, '--memory takes a size such as 512MiB or 2GiB, not "512MB"'],
    [{ memory: '511MiB' }, '--memory 511MiB is too small: a node needs at least 512MiB'],
    [{ memory: '9999999GiB' }, 'at most 1024GiB'],
  ])('refuse %j', (values, message) => {
    expect(() => settingsOf(values)).toThrow(message);
  });

  it('divide the memory budget into shares', () => {
    const memoryBytes = 512 << 20;
    expect(settingsOf({ memory: '512MiB' })).toEqual({ memoryBytes, ...sharesOf(memoryBytes) });
  });

  it('are passed on to nodes unchanged', () => {
    const values = { 'group-commit': 'off', reads: 'quorum' };
    expect(argumentsOf(SETTING_FLAGS, values)).toEqual([
      '--reads',
      'quorum',
      '--group-commit',
      'off',
    ]);
  });
});

describe('node.json', () => {
  it('stores the memory budget, but not the values derived from it', () => {
    const memoryBytes = 512 << 20;
    const settings = { ...DEFAULT_SETTINGS, memoryBytes, ...sharesOf(memoryBytes) };
    const text = encodeConfig({ ...CONFIG, settings });
    expect(text).not.toContain('memoryTableBytes');
    expect(decodeConfig(text, 'node.json').settings).toEqual(settings);
    const older = JSON.stringify({ ...CONFIG, settings: { memoryTableBytes: 1 } });
    expect(decodeConfig(older, 'node.json').settings).toEqual(DEFAULT_SETTINGS);
  });

  it('converts the names of mechanisms and shortcuts that an earlier release has saved', () => {
    const settings = {
      contentionOff: ['admission', 'write', 'writer', 'reader', 'first-run', 'suspension', 'order'],
      shortcutsOff: ['row-leases', 'gossip'],
    };
    expect(decodeConfig(JSON.stringify({ ...CONFIG, settings }), 'node.json').settings).toEqual({
      ...DEFAULT_SETTINGS,
      contentionOff: ['reruns', 'written', 'conflicted', 'new', 'order'],
      shortcutsOff: ['gossip'],
    });
  });

  it('keeps settings', () => {
    const settings = { ...DEFAULT_SETTINGS, raftBatch: 7, raftPipeline: 2, groupCommit: false };
    const read = decodeConfig(encodeConfig({ ...CONFIG, settings }), 'node.json');
    expect(read.settings).toEqual(settings);
  });

  it('written by a newer version is rejected, with advice to start that version', () => {
    const newer = JSON.stringify({ ...CONFIG, format: 3 });
    expect(() => decodeConfig(newer, 'node.json')).toThrow(
      'node.json was written by a newer version (format 3; this version supports 2): run the newer version',
    );
  });
});
