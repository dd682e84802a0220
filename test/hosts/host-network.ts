/**
 * Emulates several hosts on one machine. Each host is a network namespace with its own address in 198.18.0.0/15, which
 * is reserved for testing. All packets pass through a router in another namespace, whose nftables rules can silently
 * drop those between hosts. The calling process is an outside client, and always reaches every host.
 *
 * The namespaces have no names. Each is kept alive by a child process that exits with this one, so the kernel removes
 * them with their interfaces and rules even after `kill -9`. The caller's own namespace gets one interface and no rule.
 *
 * Requires iproute2, nftables and util-linux, and either root or a namespace from `privateNetworkCommand`.
 */
import type { ChildProcess } from 'node:child_process';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import process from 'node:process';

const ROUTER = 253;
const CLIENT = 254;
/** `ip` and `nft` are not on an ordinary user's PATH. */
const ENVIRONMENT = { ...process.env, PATH: `${process.env.PATH ?? ''}:/usr/sbin:/sbin` };
const ENABLE_FORWARDING = 'echo 1 > /proc/sys/net/ipv4/ip_forward';
/** Uses every kernel feature that a `HostNetwork` needs. */
const TRIAL = `ip link add name one type veth peer name two && ${ENABLE_FORWARDING} && nsenter -V &&
  nft 'table ip t { chain c { type filter hook forward priority 0; ct mark 1 numgen random mod 2 0 drop; }; }'`;
const AS_ROOT = ['unshare', '--net'];
const AS_USER = ['unshare', '--user', '--map-root-user', '--net'];

export const NO_NAMESPACES =
  'this machine allows no network namespaces, or lacks iproute2 or nftables';

/** Selects packets that some hosts send to others. */
export interface Packets {
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** The destination port. By default, all ports. */
  readonly port?: number;
  /** The share of the packets, chosen at random. By default, all of them. */
  readonly percent?: number;
}

/** Selects the packets in both directions between two groups of hosts. */
export function between(some: readonly number[], others: readonly number[]): Packets[] {
  return [
    { from: some, to: others },
    { from: others, to: some },
  ];
}

/**
 * Returns a prefix that runs a command in an empty network namespace in which it can create a `HostNetwork`, or
 * undefined if this machine does not allow that.
 */
export function privateNetworkCommand(): readonly string[] | undefined {
  return [AS_ROOT, AS_USER].find(passesTrial);
}

export class HostNetwork {
  readonly #subnet = `198.${18 + (process.pid % 2)}.${(process.pid >> 1) % 256}`;
  readonly #uplink = `quorate${process.pid}`;
  readonly ids: readonly number[];
  /** The process that keeps each namespace alive, by the last byte of its address. */
  readonly #holders = new Map<number, ChildProcess>();
  #dropped: readonly Packets[] = [];
  /** The router marks each new connection with this number, and drops the packets of connections with a lower one. */
  #generation = 0;

  /** Returns why this process cannot create a host network in its own namespace, or undefined if it can. */
  static whyNot(): string | undefined {
    if (process.getuid?.() !== 0) return 'only root can connect to network namespaces';
    return passesTrial(AS_ROOT) ? undefined : NO_NAMESPACES;
  }

  /** Creates the hosts 1 to `count`. */
  static async create(count: number): Promise<HostNetwork> {
    const network = new HostNetwork(count);
    try {
      await network.#build();
    } catch (error) {
      network.remove();
      throw error;
    }
    return network;
  }

  private constructor(count: number) {
    this.ids = Array.from({ length: count }, (_, i) => i + 1);
  }

  address(id: number): string {
    return `${this.#subnet}.${id}`;
  }

  /** Returns the prefix that makes a command run on the given host. */
  on(id: number): readonly string[] {
    return ['nsenter', '--target', String(this.#holders.get(id)?.pid), '--net'];
  }

  /** Drops these packets until `heal` is called. All of them begin to be dropped at the same instant. */
  drop(dropped: readonly Packets[]): void {
    this.#dropped = dropped;
    this.#loadRules();
  }

  /** Permanently drops the connections that are open between hosts, as a restarted firewall does. New ones work. */
  forgetConnections(): void {
    this.#generation++;
    this.#loadRules();
  }

  heal(): void {
    this.drop([]);
  }

  /** Releases the namespaces. A host's namespace remains until the programs that run on it have exited. */
  remove(): void {
    for (const holder of this.#holders.values()) holder.kill('SIGKILL');
  }

  async #build(): Promise<void> {
    for (const id of [ROUTER, ...this.ids]) this.#holders.set(id, await holdNamespace());
    run([...this.on(ROUTER), 'sh', '-c', ENABLE_FORWARDING]);
    for (const id of this.ids) this.#attach(id, this.on(id), 'eth0');
    this.#attach(CLIENT, [], this.#uplink);
    this.#loadRules();
  }

  /** Connects a namespace to the router. `prefix` runs a command in that namespace. */
  #attach(id: number, prefix: readonly string[], link: string): void {
    const own = this.address(id);
    const router = this.address(ROUTER);
    run(
      [...prefix, 'ip', '-batch', '-'],
      `link add name ${link} type veth peer name host${id} netns ${this.#holders.get(ROUTER)?.pid}
       address add ${own} peer ${router} dev ${link}
       link set lo up
       link set ${link} up
       route add ${this.#subnet}.0/24 via ${router}`,
    );
    run(
      [...this.on(ROUTER), 'ip', '-batch', '-'],
      `address add ${router} peer ${own} dev host${id}
       link set host${id} up`,
    );
  }

  #loadRules(): void {
    const peers = this.#match({ from: this.ids, to: this.ids });
    run(
      [...this.on(ROUTER), 'nft', '-f', '-'],
      `flush ruleset
       table ip faults {
         chain forward {
           type filter hook forward priority 0;
           ${peers} tcp flags & (syn | ack) == syn ct mark set ${this.#generation}
           ${peers} ct mark != ${this.#generation} drop
           ${this.#dropped.map((packets) => `${this.#match(packets)} drop`).join('\n')}
         }
       }`,
    );
  }

  #match({ from, to, port, percent }: Packets): string {
    const setOf = (ids: readonly number[]): string => ids.map((id) => this.address(id)).join(', ');
    return [
      `ip saddr { ${setOf(from)} } ip daddr { ${setOf(to)} }`,
      port === undefined ? '' : `tcp dport ${port}`,
      percent === undefined ? '' : `numgen random mod 100 < ${percent}`,
    ].join(' ');
  }
}

function passesTrial([command = '', ...args]: readonly string[]): boolean {
  return spawnSync(command, [...args, 'sh', '-c', TRIAL], { env: ENVIRONMENT }).status === 0;
}

/** Starts a process in a new network namespace. The process exits when its standard input closes. */
function holdNamespace(): Promise<ChildProcess> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo created && exec cat'], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  return new Promise((resolve, reject) => {
    holder.once('error', reject);
    holder.once('exit', () => reject(new Error('could not create a network namespace')));
    holder.stdout.once('data', () => resolve(holder));
  });
}

function run([command = '', ...args]: readonly string[], input = ''): void {
  execFileSync(command, args, {
    input: input === '' ? undefined : `${input}\n`,
    env: ENVIRONMENT,
    stdio: ['pipe', 'ignore', 'pipe'],
  });
}
