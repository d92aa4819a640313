import { commandName, option, sentences } from '../../base/message.ts';
import { row } from '../problem-row.ts';

const PLAN = { advice: 'To see what it waits for:', command: 'plan show tls' };
const CERTIFICATES = { advice: 'To see the certificates:', command: 'tls status' };

export const TLS_PROBLEMS = {
  'ca-cannot-sign': row('warning', 'data', 'Warning', {
    meaning: '[The CA’s key is lost](security.md#if-the-cas-key-is-lost), or cannot be read.',
    remedy: 'Restore the key, or replace the CA.',
    next: CERTIFICATES,
  }),
  'ca-ending': row('warning', 'service', 'Warning', {
    meaning:
      'The CA expires within 180 days. It is [your own](security.md#your-own-ca), or its replacement has not come far enough.',
    guidance:
      '[Renew your own CA](reference/tls.md#renew-your-ca), or [replace the CA](security.md#replace-the-ca).',
    next: PLAN,
  }),
  'ca-file-unused': row('notice', 'service', 'Notice', {
    meaning:
      'The cluster does not use the file of [your own CA](security.md#your-own-ca). The message says why.',
    guidance:
      'Run `tls rotate-ca` to change to that CA. If the message names a fault of the file, correct the file.',
    next: CERTIFICATES,
  }),
  'ca-key-exposed': row('warning', 'data', 'Warning', {
    meaning: 'Strangers can read the CA’s key in ZooKeeper, its file, or the order key’s file.',
    remedy: sentences`Set ${option('--zk-auth-file')}, give the file the mode 600, or move the state out of the sandbox. Then run ${commandName('tls rotate-ca')}.`,
  }),
  'ca-key-single': row('notice', 'service', 'Notice', {
    meaning:
      'The CA’s key exists only in `--state-dir`, or only in ZooKeeper. [The archive can keep a copy.](security.md#if-the-cas-key-is-lost)',
    guidance: 'Set `--order-key-file` and `--archive`. If both are set, fix the cause in the message.',
    next: CERTIFICATES,
  }),
  'ca-pem-outdated': row('notice', 'service', 'Notice', {
    meaning:
      'Clients need a new `ca.pem`, because the CA was [renewed](reference/tls.md#renew-your-ca) or is being replaced.',
    guidance: 'Give the output of `tls ca` to each client that uses no proxy.',
    next: CERTIFICATES,
  }),
  'certificate-ending': row('warning', 'service', 'Warning', {
    meaning: 'A certificate or `ca.pem` from `tls issue` expires soon, or has expired.',
    remedy: 'Issue another, or revoke it.',
    next: CERTIFICATES,
  }),
  'certificate-expired': row('warning', 'data', 'Blocked', {
    meaning: 'A member’s certificates have expired. It is not replaced for that.',
    remedy: 'Expired certificates are renewed by themselves, unless the CA’s key is lost.',
    keepsMemberDown: true,
    next: CERTIFICATES,
  }),
  'certificate-list-full': row('warning', 'service', 'Warning', {
    meaning: 'The list of client certificates is nearly full, so `tls issue` will soon be refused.',
    guidance:
      'Issue certificates with a shorter `--lifetime`, or [replace the CA](security.md#replace-the-ca).',
    next: CERTIFICATES,
  }),
  'cluster-open': row('notice', 'service', 'Notice', {
    meaning: 'Clients and peers need no certificate.',
    guidance: '[Switch the cluster to TLS](security.md#switch-a-cluster-to-tls).',
    next: CERTIFICATES,
  }),
  'old-scheme-open': row('notice', 'service', 'Notice', {
    meaning: 'A [switch to or from TLS](security.md#close-an-open-cluster) is unfinished.',
    guidance: 'When the members have restarted and all clients use the new URLs, run `tls close`.',
    next: CERTIFICATES,
  }),
  'renewal-overdue': row('warning', 'service', 'Warning', {
    meaning: 'Two thirds of a member’s certificate lifetime have passed.',
    remedy: 'Bring its supervisor back, or restore the CA’s key.',
    next: CERTIFICATES,
  }),
  'tls-option-off': row('notice', 'service', 'Notice', {
    meaning:
      'The cluster has TLS, but the scheduler runs with `--tls=off`, or without `--tls` in the middle of a switch.',
    guidance: 'Set `--tls=required`. To switch TLS off instead, run `tls disable`.',
    next: CERTIFICATES,
  }),
  'tls-waits': row('warning', 'service', 'Blocked', {
    meaning: 'A member’s certificates, a switch or [a new CA](security.md#replace-the-ca) must wait.',
    guidance: 'Fix the cause in the message. If a new CA does not work, run `tls rotate-ca --abandon`.',
    next: PLAN,
  }),
};
