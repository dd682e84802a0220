/** Tests which rules a reload puts into force, and what a supervisor reports about nodes that fail or are silent. */
import type { ChildProcess } from 'node:child_process';
import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Logger } from '../../../base/env/env.ts';
import { Reloader } from '../../../src/app/host/process/reloader.ts';
import { SUPERVISOR_TOPIC } from '../../../src/app/host/process/supervisor-messages.ts';
import { NodeControls } from '../../../src/app/host/supervisor/node-controls.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import type { AccessRules } from '../../../src/app/pgwire/login/access-rules.ts';
import { LACKS } from '../../support/systems.ts';

describe('a node', () => {
  const ignore = (): void => undefined;
  const log: Logger = {
    debug: ignore,
    info: ignore,
    warn: ignore,
    error: ignore,
    child: () => log,
  };
  const config = { host: '127.0.0.1', sqlPort: 5432, settings: DEFAULT_SETTINGS };
  let root = '';
  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-reload-'));
    fs.mkdirSync(path.join(root, 'node1'));
  });
  afterEach(() => fs.rmSync(root, { recursive: true }));
  const open = (lastFile?: string): Reloader =>
    new Reloader({ dir: path.join(root, 'node1'), hostDir: root, config, log, lastFile });

  it.each(['hba.conf', 'node1/hba.conf'])(
    'finds a first %s, and keeps it if it is removed',
    async (name) => {
      const [file, reloader] = [path.join(root, name), open()];
      let inForce: AccessRules | undefined;
      reloader.attach({ useRules: (rules) => (inForce = rules) }, undefined);
      expect(inForce?.areBuiltIn).toBe(true);
      fs.writeFileSync(file, 'local all all reject');
      expect(reloader.written()).toMatchObject([{ method: 'reject' }]);
      expect(await reloader.reload()).toEqual({ rulesFile: file, problem: undefined });
      fs.rmSync(file);
      expect((await reloader.reload()).problem).toContain(`${file} (ENOENT)`);
      expect(inForce?.rules).toMatchObject([{ method: 'reject' }]);
      expect(reloader.warnings).toEqual([expect.stringContaining('the last reload failed')]);
      expect(() => open(file)).toThrow(`${file} (ENOENT)`);
      fs.writeFileSync(file, '');
      await reloader.reload();
      expect([inForce?.rules, reloader.warnings]).toEqual([[], []]);
    },
  );

  it.skipIf(LACKS.symlinks)('does not take a broken symlink for the absence of a file', () => {
    fs.symlinkSync('nowhere', path.join(root, 'node1', 'hba.conf'));
    expect(open).toThrow('cannot read the client authentication rules');
  });

  it('applies a reload that arrived during its start, and reports invalid certificates', async () => {
    const reloader = open();
    fs.writeFileSync(path.join(root, 'hba.conf'), '');
    await reloader.reload();
    const useRules = vi.fn();
    reloader.attach({ useRules }, { reload: () => Promise.resolve('node.crt has expired') });
    expect(useRules).toHaveBeenCalledWith({ rules: [], areBuiltIn: false });
    expect((await reloader.reload()).problem).toBe('node.crt has expired');
  });
});

describe('a supervisor', () => {
  class ScriptedNode extends EventEmitter {
    connected = true;
    /** The answer to every request. Undefined means that the node is silent. */
    answer: unknown;
    readonly kill = vi.fn();

    constructor(id: number, answer: unknown, hasStarted = true) {
      super();
      this.answer = answer;
      controls.onSpawned(id, this as unknown as ChildProcess);
      if (hasStarted) this.#emit({ id: 1, question: { kind: 'started' } });
    }

    send({ id, question }: { id: number; question?: unknown }): void {
      if (question !== undefined && this.answer !== undefined)
        this.#emit({ id, answer: this.answer });
    }

    #emit(body: object): void {
      this.emit('message', { topic: SUPERVISOR_TOPIC, ...body });
    }
  }
  let controls: NodeControls;
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const unsupervised = (): Promise<number[]> => Promise.resolve([6]);
    controls = new NodeControls({ dataDir: '/host', unsupervised, print: () => undefined });
  });
  afterEach(() => void vi.useRealTimers());

  it('names the nodes that may keep old rules, but not those that will read the files at their start', async () => {
    const [, , , , dying] = [
      new ScriptedNode(1, { rulesFile: '/host/hba.conf' }),
      new ScriptedNode(2, { problem: 'line 3 is wrong' }),
      new ScriptedNode(3, undefined),
      new ScriptedNode(4, undefined, false),
      new ScriptedNode(5, undefined),
    ];
    const reloaded = controls.reload();
    await vi.advanceTimersByTimeAsync(1000);
    dying.emit('exit');
    await vi.runAllTimersAsync();
    expect(await reloaded).toMatchObject([
      { node: 2, kind: 'file' },
      { node: 3, kind: 'unreachable' },
      { node: 6, kind: 'unreachable' },
    ]);
    expect(controls.reloadProblem).toContain('node 2: line 3 is wrong; node 3: it did not respond');
    expect(controls.rulesFileOf(5)).toBe('/host/hba.conf');
    new ScriptedNode(3, undefined).emit('exit');
    expect(controls.reloadProblem).not.toContain('node 3');
  });

  it('kills a hung node under a watchdog, and gives a starting one more time', async () => {
    const node = new ScriptedNode(1, undefined);
    const watched = controls.watch(1, node as unknown as ChildProcess, 1000);
    await vi.advanceTimersByTimeAsync(89_000);
    expect(node.kill).not.toHaveBeenCalled();
    await vi.advanceTimersByTimeAsync(1000);
    await watched;
    expect(node.kill).toHaveBeenCalledWith('SIGKILL');
  });
});
