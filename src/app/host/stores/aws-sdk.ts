/**
 * The parts of the AWS SDK that aws-credentials.ts uses. The build replaces this module with a bundle, which
 * package.json names `#aws-sdk`. Import only types from here, because an installed package lacks the SDK's packages.
 */
export { fromIni } from '@aws-sdk/credential-provider-ini';
export { defaultProvider } from '@aws-sdk/credential-provider-node';
export { getProfileName, parseKnownFiles } from '@smithy/core/config';
