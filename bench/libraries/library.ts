/** What the benchmarks of client libraries share. Each library runs in this process, with its default settings. */
import type { Endpoint } from '../driver/target.ts';

/** One client of a library, connected to one node. */
export interface LibraryClient {
  /** Does one unit of work, and throws if its result is wrong. */
  readonly step: () => Promise<unknown>;
  readonly close: () => Promise<unknown>;
}

export interface Library {
  readonly name: string;
  readonly title: string;
  readonly packages: readonly string[];
  /** Creates the tables. It runs once for each server. */
  setUp(url: string): Promise<unknown>;
  open(url: string): Promise<LibraryClient>;
}

/** The part of the package `pg` that the benchmarks use. */
export interface Pg {
  readonly Client: new (url: string) => {
    connect(): Promise<void>;
    query(text: string, values?: readonly unknown[]): Promise<{ rows: { id: string }[] }>;
    end(): Promise<void>;
  };
}

export function urlOf({ user, host, port, database }: Endpoint): string {
  return `postgres://${user}@${host}:${port}/${database}`;
}
