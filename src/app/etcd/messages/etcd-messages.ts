/** The numbers, types and JSON names of the fields of etcd's messages. Fields that Quorate ignores are left out. */
import type * as Keys from '../../../../sql/coord/keys/key-requests.ts';
import { lazy } from '../../../../base/lazy.ts';
import type * as Api from '../etcd-api.ts';
import type { FieldSpec, FieldSpecs } from './message-type.ts';
import { MessageType } from './message-type.ts';

const REPEATED = { isRepeated: true };
const ONE_OF = { isAlternative: true };
const ID = { json: 'ID' };
const TTL = { json: 'TTL' };

function message<Shape>(specs: FieldSpecs<Shape>): MessageType {
  return new MessageType().define<Shape>(specs);
}

export const etcdMessages = lazy(() => {
  const header: FieldSpec = [
    1,
    message({
      clusterId: [1, 'int'],
      memberId: [2, 'int'],
      revision: [3, 'int'],
      raftTerm: [4, 'int'],
    }),
  ];
  const keyValue = message<Keys.KeyValue>({
    key: [1, 'bytes'],
    createRevision: [2, 'int'],
    modRevision: [3, 'int'],
    version: [4, 'int'],
    value: [5, 'bytes'],
    lease: [6, 'bigint'],
  });
  return {
    empty: message({}),
    headerOnly: message<Api.Headed>({ header }),
    ...keyMessages(header, keyValue),
    ...watchMessages(header, keyValue),
    ...leaseMessages(header),
    ...lockMessages(header, keyValue),
    ...clusterMessages(header),
  };
});

function keyMessages(header: FieldSpec, keyValue: MessageType) {
  const rangeRequest = message<Keys.RangeRequest>({
    key: [1, 'bytes'],
    rangeEnd: [2, 'bytes'],
    limit: [3, 'int'],
    revision: [4, 'int'],
    sortOrder: [5, ['NONE', 'ASCEND', 'DESCEND']],
    sortTarget: [6, ['KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE']],
    serializable: [7, 'bool'],
    keysOnly: [8, 'bool'],
    countOnly: [9, 'bool'],
    minModRevision: [10, 'int'],
    maxModRevision: [11, 'int'],
    minCreateRevision: [12, 'int'],
    maxCreateRevision: [13, 'int'],
  });
  const rangeResponse = message<Keys.RangeResponse>({
    header,
    kvs: [2, keyValue, REPEATED],
    more: [3, 'bool'],
    count: [4, 'int'],
  });
  const putRequest = message<Keys.PutRequest>({
    key: [1, 'bytes'],
    value: [2, 'bytes'],
    lease: [3, 'bigint'],
    prevKv: [4, 'bool'],
    ignoreValue: [5, 'bool'],
    ignoreLease: [6, 'bool'],
  });
  const putResponse = message<Keys.PutResponse>({ header, prevKv: [2, keyValue] });
  const deleteRequest = message<Keys.DeleteRangeRequest>({
    key: [1, 'bytes'],
    rangeEnd: [2, 'bytes'],
    prevKv: [3, 'bool'],
  });
  const deleteResponse = message<Keys.DeleteRangeResponse>({
    header,
    deleted: [2, 'int'],
    prevKvs: [3, keyValue, REPEATED],
  });
  const compare = message<Keys.Compare>({
    result: [1, ['EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL']],
    target: [2, ['VERSION', 'CREATE', 'MOD', 'VALUE', 'LEASE']],
    key: [3, 'bytes'],
    version: [4, 'int', ONE_OF],
    createRevision: [5, 'int', ONE_OF],
    modRevision: [6, 'int', ONE_OF],
    value: [7, 'bytes', ONE_OF],
    lease: [8, 'bigint', ONE_OF],
    rangeEnd: [64, 'bytes'],
  });
  const txnRequest = new MessageType();
  const requestOp = message<Keys.RequestOp>({
    requestRange: [1, rangeRequest, ONE_OF],
    requestPut: [2, putRequest, ONE_OF],
    requestDeleteRange: [3, deleteRequest, ONE_OF],
    requestTxn: [4, txnRequest, ONE_OF],
  });
  txnRequest.define<Keys.TxnRequest>({
    compare: [1, compare, REPEATED],
    success: [2, requestOp, REPEATED],
    failure: [3, requestOp, REPEATED],
  });
  const txnResponse = new MessageType();
  const responseOp = message<Keys.ResponseOp>({
    responseRange: [1, rangeResponse, ONE_OF],
    responsePut: [2, putResponse, ONE_OF],
    responseDeleteRange: [3, deleteResponse, ONE_OF],
    responseTxn: [4, txnResponse, ONE_OF],
  });
  txnResponse.define<Keys.TxnResponse>({
    header,
    succeeded: [2, 'bool'],
    responses: [3, responseOp, REPEATED],
  });
  return {
    rangeRequest,
    rangeResponse,
    putRequest,
    putResponse,
    deleteRequest,
    deleteResponse,
    txnRequest,
    txnResponse,
    compactRequest: message({ revision: [1, 'int'] }),
  };
}

function watchMessages(header: FieldSpec, keyValue: MessageType) {
  const event = new MessageType(true).define<Keys.KeyEvent>({
    type: [1, ['PUT', 'DELETE']],
    kv: [2, keyValue],
    prevKv: [3, keyValue],
  });
  const create = message<Api.WatchCreateRequest>({
    key: [1, 'bytes'],
    rangeEnd: [2, 'bytes'],
    startRevision: [3, 'int'],
    progressNotify: [4, 'bool'],
    filters: [5, ['NOPUT', 'NODELETE'], REPEATED],
    prevKv: [6, 'bool'],
    watchId: [7, 'bigint'],
    fragment: [8, 'bool'],
  });
  return {
    watchRequest: message<Api.WatchRequest>({
      createRequest: [1, create, ONE_OF],
      cancelRequest: [2, message({ watchId: [1, 'bigint'] }), ONE_OF],
      progressRequest: [3, message({}), ONE_OF],
    }),
    watchResponse: message<Api.WatchResponse>({
      header,
      watchId: [2, 'bigint'],
      created: [3, 'bool'],
      canceled: [4, 'bool'],
      compactRevision: [5, 'int'],
      cancelReason: [6, 'string'],
      fragment: [7, 'bool'],
      events: [11, event, REPEATED],
    }),
  };
}

function leaseMessages(header: FieldSpec) {
  const leaseId = message<Api.LeaseId>({ id: [1, 'bigint', ID] });
  return {
    leaseId,
    grantRequest: message<Api.LeaseWithTtl>({ ttl: [1, 'int', TTL], id: [2, 'bigint', ID] }),
    leaseResponse: message<Api.Headed & Api.LeaseWithTtl>({
      header,
      id: [2, 'bigint', ID],
      ttl: [3, 'int', TTL],
    }),
    timeToLiveRequest: message({ id: [1, 'bigint', ID], keys: [2, 'bool'] }),
    timeToLiveResponse: message<Api.LeaseTimeToLiveResponse>({
      header,
      id: [2, 'bigint', ID],
      ttl: [3, 'int', TTL],
      grantedTtl: [4, 'int', { json: 'grantedTTL' }],
      keys: [5, 'bytes', REPEATED],
    }),
    leasesResponse: message({ header, leases: [2, leaseId, REPEATED] }),
  };
}

function lockMessages(header: FieldSpec, keyValue: MessageType) {
  const leaderKey = message<Api.LeaderKey>({
    name: [1, 'bytes'],
    key: [2, 'bytes'],
    rev: [3, 'int'],
    lease: [4, 'bigint'],
  });
  return {
    lockRequest: message({ name: [1, 'bytes'], lease: [2, 'bigint'] }),
    lockResponse: message({ header, key: [2, 'bytes'] }),
    unlockRequest: message({ key: [1, 'bytes'] }),
    campaignRequest: message({ name: [1, 'bytes'], lease: [2, 'bigint'], value: [3, 'bytes'] }),
    campaignResponse: message({ header, leader: [2, leaderKey] }),
    proclaimRequest: message({ leader: [1, leaderKey], value: [2, 'bytes'] }),
    leaderRequest: message({ name: [1, 'bytes'] }),
    leaderResponse: message<Api.LeaderResponse>({ header, kv: [2, keyValue] }),
    resignRequest: message({ leader: [1, leaderKey] }),
  };
}

function clusterMessages(header: FieldSpec) {
  const member = message({
    id: [1, 'int', ID],
    name: [2, 'string'],
    peerUrls: [3, 'string', { json: 'peerURLs', isRepeated: true }],
    clientUrls: [4, 'string', { json: 'clientURLs', isRepeated: true }],
  });
  return {
    memberListResponse: message({ header, members: [2, member, REPEATED] }),
    statusResponse: message({
      header,
      version: [2, 'string'],
      dbSize: [3, 'int', { json: 'dbSize' }],
      leader: [4, 'int'],
      raftIndex: [5, 'int', { json: 'raftIndex' }],
      raftTerm: [6, 'int', { json: 'raftTerm' }],
      raftAppliedIndex: [7, 'int', { json: 'raftAppliedIndex' }],
      errors: [8, 'string', REPEATED],
      dbSizeInUse: [9, 'int', { json: 'dbSizeInUse' }],
    }),
    healthRequest: message({ service: [1, 'string'] }),
    healthResponse: message({
      status: [1, ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN']],
    }),
    alarmRequest: message({ action: [1, ['GET', 'ACTIVATE', 'DEACTIVATE']] }),
    authenticateRequest: message({ name: [1, 'string'], password: [2, 'string'] }),
    authenticateResponse: message({ header, token: [2, 'string'] }),
    authStatusResponse: message({ header, enabled: [2, 'bool'] }),
  };
}
