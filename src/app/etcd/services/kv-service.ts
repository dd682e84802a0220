/** etcd's KV service. */
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnResponse,
} from '../../../../sql/coord/keys/key-requests.ts';
import {
  checkTxn,
  requireKey,
  type TxnSummary,
} from '../../../../sql/coord/keys/request-checks.ts';
import type { KeyTxn } from '../../../../sql/coord/keys/txn-evaluator.ts';
import { must } from '../../../../base/assert.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { run } from '../../../../base/steps.ts';
import type { Headed } from '../etcd-api.ts';
import { translated } from './service-errors.ts';
import type { Caller, StoreHost } from './store-host.ts';
import { Compacted } from '../../../../sql/coord/keys/key-errors.ts';
import type { KeyReads } from '../../../../sql/coord/keys/key-reads.ts';
import type { MaybePromise } from '../../../../base/maybe-promise.ts';

const NONE: readonly never[] = [];

export class KvService {
  readonly #host: StoreHost;

  constructor(host: StoreHost) {
    this.#host = host;
  }

  range(request: RangeRequest, caller: Caller): Promise<RangeResponse> {
    return this.#host.call(caller, 'r', ({ reads }) => {
      requireKey(request);
      if (request.revision <= 0) return this.#read(request, reads, caller);
      return this.#requirePastReads([request], reads, caller).then(() =>
        this.#read(request, reads, caller),
      );
    });
  }

  #read(request: RangeRequest, reads: KeyReads, caller: Caller): Promise<RangeResponse> {
    if (!request.serializable) return reads.range(request, caller);
    return reads.serializableRange(request, caller, async (ts) => {
      try {
        await this.#host.requirePastRead(caller, ts);
      } catch (error) {
        if (!(error instanceof Compacted)) throw error;
        const message = "the node has no quorum, and its data is older than the role's privileges";
        throw new KvError('unavailable', message);
      }
    });
  }

  async put(requestPut: PutRequest, caller: Caller): Promise<PutResponse> {
    const request = { compare: NONE, success: [{ requestPut }], failure: NONE, isSingleCall: true };
    return must((await this.txn(request, caller)).responses[0]?.responsePut);
  }

  async deleteRange(range: DeleteRangeRequest, caller: Caller): Promise<DeleteRangeResponse> {
    const success = [{ requestDeleteRange: range }];
    const request = { compare: NONE, success, failure: NONE, isSingleCall: true };
    return must((await this.txn(request, caller)).responses[0]?.responseDeleteRange);
  }

  async txn(request: KeyTxn, caller: Caller): Promise<TxnResponse> {
    let summary: TxnSummary;
    try {
      summary = checkTxn(request);
    } catch (error) {
      throw translated(error);
    }
    const { reads, puts, deletes } = summary;
    const privileges = (reads ? 'r' : '') + (puts ? 'aw' : '') + (deletes ? 'd' : '');
    return this.#host.write(caller, privileges, (store, rights) => {
      const write = (): MaybePromise<TxnResponse> =>
        run(store.writes.txn(request, summary, caller, rights));
      return summary.readsPast
        ? this.#requirePastReads(rangesOf(request), store.reads, caller).then(write)
        : write();
    });
  }

  async #requirePastReads(
    ranges: readonly RangeRequest[],
    reads: KeyReads,
    caller: Caller,
  ): Promise<void> {
    const past = ranges.filter(({ revision }) => revision > 0);
    // A read of the past checks no schema fence, so a read of the present must reveal a missed REVOKE on the table.
    const present = { ...must(past[0]), rangeEnd: new Uint8Array(), revision: 0, countOnly: true };
    const { header } = await this.#read(present, reads, caller);
    for (const revision of new Set(past.map((range) => range.revision))) {
      try {
        await this.#host.requirePastRead(caller, reads.history.timestampOf(revision));
      } catch (error) {
        // The newest revision is the present, however long ago it was written.
        if (!(error instanceof Compacted) || revision < header.revision) throw error;
      }
    }
  }

  /** Runs a transaction of the node itself, without a check of privileges. */
  txnAsNode(request: KeyTxn): Promise<TxnResponse> {
    const { signal } = this.#host;
    return this.#host.callAsNode(({ writes }) =>
      run(writes.txn(request, checkTxn(request), { signal })),
    );
  }

  compact(revision: number, caller: Caller): Promise<Headed> {
    return this.#host.write(caller, 'd', async ({ writes }, rights) => ({
      header: { revision: await run(writes.compact(revision, caller, rights)) },
    }));
  }
}

/** Returns the ranges of both branches. */
function rangesOf({ success, failure }: KeyTxn): RangeRequest[] {
  return [...success, ...failure].flatMap(({ requestRange, requestTxn }) =>
    requestTxn === undefined ? (requestRange ?? []) : rangesOf(requestTxn),
  );
}
