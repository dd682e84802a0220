/**
 * Derives index search keys from network containment conditions: the range of addresses in a network, and the networks
 * that contain an address.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { callOf } from '../binder/calls/call-of.ts';
import { listArray } from '../types/arrays/array.ts';
import type { Datum } from '../types/datum.ts';
import { INET, packIp, unpackIp } from '../types/modules/inet.ts';
import { hostMask, networkOf } from '../types/modules/ip-address.ts';
import type { IpAddress } from '../types/modules/ip-address.ts';
import { arrayOf } from '../types/type-registry.ts';
import type { SqlType } from '../types/sql-type.ts';
import { must } from '../../base/assert.ts';

function derived(name: string, type: SqlType, of: Scalar, make: (ip: IpAddress) => Datum): Scalar {
  return callOf(name, type, [of], ([ip = null]) => make(unpackIp(ip)));
}

/** Returns expressions for the lowest and highest `inet` values within a network. */
export function endsOfNetwork(network: Scalar): { readonly low: Scalar; readonly high: Scalar } {
  return {
    low: derived('first address', INET, network, (ip) => packIp(networkOf(ip))),
    high: derived('last address', INET, network, (ip) => {
      return packIp({ width: ip.width, address: ip.address | hostMask(ip), bits: ip.width });
    }),
  };
}

/** Returns an expression for the array of all networks that contain the address, one for each prefix length. */
export function containingNetworks(address: Scalar): Scalar {
  return derived('networks around', must(arrayOf(INET)), address, (ip) => {
    const length = ip.bits + 1;
    return listArray(Array.from({ length }, (_, bits) => packIp(networkOf({ ...ip, bits }))));
  });
}
