/** Tests which clusters may run without certificates, and the errors for those that may not. */
import { describe, expect, it } from 'vitest';
import { checkNetworkTrust, networkWarnings } from '../../../src/app/node/network-trust.ts';

const membersAt = (...hosts: string[]) =>
  hosts.map((host, i) => ({ id: i + 1, host, peerPort: 1 }));
const bare = { certs: undefined, isNetworkInsecure: false };
const trusted = { certs: undefined, isNetworkInsecure: true };
const secure = { certs: '/certs', isNetworkInsecure: false };
const apart = membersAt('10.0.0.1', '10.0.0.2', '10.0.0.3');

describe('nodes without certificates', () => {
  it('need none on a single host, or in a single-node cluster', () => {
    for (const members of [
      membersAt('127.0.0.1', '127.0.0.1', 'localhost', '::1', '127.1.2.3'),
      membersAt('10.0.0.1'),
    ]) {
      expect(networkWarnings(members, bare)).toEqual([]);
      expect(() => checkNetworkTrust(members, bare, { members, trust: secure })).not.toThrow();
    }
  });

  it('keep running over a network if they never had any, with a warning', () => {
    expect(networkWarnings(apart, bare)).toEqual([
      'the nodes communicate without certificates, so anyone who can reach the peer ports can read and change all ' +
        'data: create certificates with "quorate cert" and start all nodes with --certs DIR, or use ' +
        '--insecure-network on if the network is trusted',
    ]);
    for (const before of [bare, trusted]) {
      expect(() => checkNetworkTrust(apart, bare, { members: apart, trust: before })).not.toThrow();
    }
    for (const trust of [trusted, secure]) expect(networkWarnings(apart, trust)).toEqual([]);
  });

  it('refuse their first start on a network, unless it is trusted', () => {
    const local = { members: membersAt('127.0.0.1', '127.0.0.2', '127.0.0.3'), trust: bare };
    for (const before of [undefined, local]) {
      expect(() => checkNetworkTrust(apart, bare, before)).toThrow(networkWarnings(apart, bare)[0]);
      for (const trust of [trusted, secure])
        expect(() => checkNetworkTrust(apart, trust, before)).not.toThrow();
    }
  });

  it('refuse to start if they had certificates before, unless the network is trusted', () => {
    const before = { members: apart, trust: secure };
    expect(() => checkNetworkTrust(apart, bare, before)).toThrow(
      'this node previously used certificates, and refuses to start without them: create certificates with "quorate cert"',
    );
    expect(() => checkNetworkTrust(apart, trusted, before)).not.toThrow();
    expect(() => checkNetworkTrust(apart, secure, before)).not.toThrow();
  });
});
