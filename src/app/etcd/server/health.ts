/** gRPC's health service. Like `/health`, it reports whether the node is ready and has a quorum. */
import type { Scheduler, Timer } from '../../../../base/env/env.ts';
import type { EtcdCall, Headed, RequestStream, ResponseStream } from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { malformed } from '../messages/message-type.ts';

const POLL_MS = 1000;

/** The empty name stands for the whole server. As in etcd, it is the only one. */
interface HealthRequest {
  readonly service: string;
}

/** The header is not encoded. */
interface HealthResponse extends Headed {
  readonly status: 'SERVING' | 'NOT_SERVING' | 'SERVICE_UNKNOWN';
}

export class Health {
  readonly #scheduler: Scheduler;
  readonly #isHealthy: () => boolean;

  constructor(scheduler: Scheduler, isHealthy: () => boolean) {
    this.#scheduler = scheduler;
    this.#isHealthy = isHealthy;
  }

  check({ service }: HealthRequest): HealthResponse {
    if (service !== '') throw new EtcdError('NOT_FOUND', 'unknown service');
    return this.#responseFor(service);
  }

  /** Sends the status, and then each change of it. */
  watch(
    responses: ResponseStream<HealthResponse>,
    { signal }: EtcdCall,
  ): RequestStream<HealthRequest> {
    let sent: HealthResponse['status'] | undefined;
    let timer: Timer | undefined;
    const poll = (service: string): void => {
      if (signal.aborted) return;
      const response = this.#responseFor(service);
      if (response.status !== sent) responses.send(response);
      sent = response.status;
      timer = this.#scheduler.after(POLL_MS, () => poll(service));
    };
    signal.addEventListener('abort', () => timer?.cancel());
    return {
      onRequest({ service }) {
        if (sent !== undefined) throw malformed('this call takes only one request');
        poll(service);
      },
      onEnd() {
        if (sent === undefined) throw malformed('the call has no request');
      },
    };
  }

  #responseFor(service: string): HealthResponse {
    const status = this.#isHealthy() ? 'SERVING' : 'NOT_SERVING';
    return { header: { revision: 0 }, status: service === '' ? status : 'SERVICE_UNKNOWN' };
  }
}
