/** A failure of an etcd call: a gRPC status code and a text. Clients recognize etcd's errors by their exact text. */

export const GRPC_STATUS = {
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  UNAUTHENTICATED: 16,
} as const;

export class EtcdError extends Error {
  override readonly name = 'EtcdError';
  readonly status: keyof typeof GRPC_STATUS;

  constructor(status: EtcdError['status'], message: string, cause?: Error) {
    super(message, cause && { cause });
    this.status = status;
  }
}
