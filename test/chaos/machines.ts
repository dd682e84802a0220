/** The clocks and disks that the faults manipulate. Each is set up only if a chosen fault needs it. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import type { ClusterNode, Launch } from '../support/process-cluster.ts';
import { FakeClock, findFakeTime } from './fake-clock.ts';
import type { Fault } from './faults.ts';
import { FaultyDisk, buildFaultyDisk } from './faulty-disk.ts';
import { freezingEnvironment } from './process-faults.ts';
import { SmallDisk } from './small-disk.ts';

const SMALL_DISK_BYTES = 1 << 30;

export class Machines {
  readonly clocks = new Map<number, FakeClock>();
  readonly disks = new Map<number, FaultyDisk>();
  /** Only the last node has a disk that can be filled. */
  small: { readonly node: number; readonly disk: SmallDisk } | undefined;
  readonly #faults: readonly Fault[];
  readonly #lastNode: number;
  readonly #clockLibrary: string | undefined;
  readonly #diskLibrary: string | undefined;

  constructor(faults: readonly Fault[], nodes: number, dir: string) {
    this.#faults = faults;
    this.#lastNode = nodes;
    const needsDisks = faults.includes('slow disk') || faults.includes('read-only disk');
    this.#clockLibrary = faults.includes('clock jump') ? findFakeTime() : undefined;
    this.#diskLibrary = needsDisks ? buildFaultyDisk(dir) : undefined;
  }

  async prepare(node: ClusterNode): Promise<Launch> {
    const { id, dir } = node;
    if (this.#clockLibrary !== undefined)
      this.clocks.set(id, new FakeClock(this.#clockLibrary, `${dir}.clock`));
    if (this.#diskLibrary !== undefined)
      this.disks.set(id, new FaultyDisk(this.#diskLibrary, `${dir}.disk`));
    const parts = [this.clocks.get(id), this.disks.get(id)]
      .filter((each) => each !== undefined)
      .map((each) => each.environment);
    const environment = {
      ...Object.fromEntries(parts.flatMap((part) => Object.entries(part))),
      LD_PRELOAD: parts.map(({ LD_PRELOAD }) => LD_PRELOAD).join(':'),
      ...(this.#faults.includes('leader frozen') && freezingEnvironment(node)),
    };
    const isSmall = id === this.#lastNode && this.#faults.includes('full disk');
    const disk = isSmall ? await SmallDisk.mount(dir, SMALL_DISK_BYTES) : undefined;
    if (disk !== undefined) this.small = { node: id, disk };
    return { prefix: disk?.prefix ?? [], environment };
  }

  canProduce(fault: Fault): boolean {
    if (fault === 'clock jump') return this.clocks.size > 0;
    if (fault === 'full disk') return this.small !== undefined;
    if (fault === 'slow disk' || fault === 'read-only disk') return this.disks.size > 0;
    if (fault === 'out of memory' || fault === 'out of descriptors')
      return spawnSync('prlimit', ['--version']).status === 0;
    return true;
  }

  /** Returns the nodes whose wall clocks are ahead of the median. Such a node may give its leaderships away. */
  aheadInTime(): number[] {
    const offsets = [...this.clocks.values()].map(({ aheadS }) => aheadS).sort((a, b) => a - b);
    const median = offsets[offsets.length >> 1] ?? 0;
    return [...this.clocks].filter(([, { aheadS }]) => aheadS > median).map(([id]) => id);
  }

  /** Returns a path of the node's data directory that this process can open. */
  dirOf({ id, dir }: ClusterNode): string {
    return this.small?.node === id ? this.small.disk.pathOf(dir) : dir;
  }

  keepLog(node: ClusterNode, toDir: string): void {
    for (const [dir, name] of [
      [this.dirOf(node), 'log'],
      [node.dir, 'output'],
    ] as const) {
      const from = path.join(dir, name);
      if (fs.existsSync(from)) fs.copyFileSync(from, path.join(toDir, `node${node.id}.${name}`));
    }
  }

  close(): void {
    this.small?.disk.close();
  }
}
