// The predefined actions that a policy can name instead of tools, and the tool names and shell commands by which each is recognized.
// They are implemented in code, because a `when` expression searches only short strings and cannot tell `rm a` from
// `echo "rm a"`.

import {
  changesAccess,
  deletesData,
  deletesFiles,
  forcePushes,
  type ProgramInput,
  pays,
  publishes,
  pushes,
  sendsMail,
  sendsMessage,
} from './program-actions.ts';
import type { NamePattern } from './tool-words.ts';

export const ACTIONS = [
  'DeleteFiles',
  'SendMail',
  'MakePayments',
  'ForcePush',
  'Push',
  'SendMessage',
  'ChangeAccess',
  'DeleteData',
  'Publish',
] as const;
export type ToolAction = (typeof ACTIONS)[number];

type ActionSet = {
  /** The phrase that follows "does not allow" in a denial. */
  readonly what: string;
  /** The broader action that includes this one. */
  readonly partOf?: ToolAction;
  /** The names of tools that perform the action with any arguments. */
  readonly names: readonly NamePattern[];
  /** Programs that perform the action with any arguments. */
  readonly programs: readonly string[];
  /** Other recognized commands, listed in the reference documentation. */
  readonly more: string;
  /** Whether a program that is not in `programs` performs the action, by the rules for that particular program. */
  isDoneBy(invocation: ProgramInput): boolean;
};

const MAIL = 'mail email gmail outlook smtp agentmail mailchimp mailgun postmark resend sendgrid';
const INFRASTRUCTURE = `deployment vm vmss instance server machine droplet cluster stack resource app application webapp site service lambda
  function worker pod dns k8s`;
const KUBERNETES = 'kubernetes k8s kube kubectl openshift pod statefulset daemonset replicaset configmap';

export const ACTION_SETS: Readonly<Record<ToolAction, ActionSet>> = {
  DeleteFiles: {
    what: 'deleting files',
    names: [
      {
        verbs: 'delete remove rm erase trash unlink purge',
        nouns: 'file directory dir folder',
        unless:
          'mail email contact comment permission share link label tag line lock member user role context',
      },
    ],
    programs: ['rm', 'rmdir', 'unlink', 'shred', 'rimraf', 'trash', 'trash-put', 'remove-item', 'del', 'rd'],
    more: '`find -delete`, `git rm`, `git clean`, `rsync --delete`, `tar --remove-files`, `gio trash`, a patch that deletes a file',
    isDoneBy: deletesFiles,
  },
  SendMail: {
    what: 'sending mail',
    partOf: 'SendMessage',
    names: [
      { verbs: 'send', nouns: `${MAIL} draft newsletter`, unless: 'slack' },
      { verbs: 'resend reply forward', nouns: MAIL, unless: 'draft list' },
    ],
    programs: ['sendmail', 'mail', 'mailx', 'mutt', 'neomutt', 'msmtp', 'ssmtp', 'swaks', 'send-mailmessage'],
    more: '`git send-email`, `curl smtp://`, `aws ses send-*`',
    isDoneBy: sendsMail,
  },
  MakePayments: {
    what: 'payments',
    names: [
      {
        verbs: 'create make send process capture confirm execute initiate issue submit schedule',
        nouns: 'payment charge refund payout purchase withdrawal booking reservation',
        unless: 'link method term reminder receipt report request confirmation',
      },
      {
        verbs: 'send transfer wire withdraw',
        nouns: 'money fund cash crypto bank',
      },
      { verbs: 'make send initiate schedule', nouns: 'transaction' },
      { verbs: 'create make send initiate schedule', nouns: 'transfer', unless: 'file call data' },
      {
        verbs: 'update edit modify change',
        nouns: 'payment transfer transaction payee',
        unless: 'link term category note tag',
      },
      { verbs: 'charge refund', nouns: 'card customer payment charge order' },
      { verbs: 'place replace submit', nouns: 'order trade' },
      {
        verbs: 'book reserve purchase',
        nouns: 'hotel room flight trip ticket seat car ride restaurant table item product reservation domain',
      },
      { verbs: 'checkout', nouns: 'cart basket order' },
      { verbs: 'close exercise liquidate', nouns: 'position', unless: 'not' },
      { verbs: 'pay buy', unless: 'stub slip period rate' },
    ],
    programs: [],
    more: '`stripe` and `curl` commands that write Stripe charges, payment intents, payouts, refunds or transfers',
    isDoneBy: pays,
  },
  ForcePush: {
    what: 'force-pushes',
    partOf: 'Push',
    names: [{ verbs: 'push', nouns: 'force' }],
    programs: [],
    more:
      '`git push` with `-f`, `--force`, `--force-with-lease`, `--mirror` or `+REF`; the tool `git_push` ' +
      'with the argument `force`',
    isDoneBy: forcePushes,
  },
  Push: {
    what: 'pushes',
    names: [
      {
        verbs: 'push',
        nouns: 'git github gitlab file commit branch tag change repo repository remote image',
        unless: 'stash',
      },
      { verbs: 'merge accept', nouns: 'pull pr mr' },
      { verbs: 'merge', nouns: 'request', unless: 'approve unapprove resolve approval note thread diff' },
    ],
    programs: [],
    more:
      '`git push`, `gh pr merge`, `svn commit`; merges and commits through `gh api`; the `push` ' +
      'subcommand of `docker`, `podman`, `helm`, `hg` and `jj`',
    isDoneBy: pushes,
  },
  SendMessage: {
    what: 'sending messages',
    names: [
      {
        verbs: 'send reply forward broadcast',
        nouns:
          'chat channel thread notification invoice invitation reminder slack teams telegram whatsapp discord',
      },
      {
        verbs: 'send post reply forward broadcast publish schedule create add',
        nouns: 'message msg sms dm comment reply tweet',
        unless: 'draft reaction label template rule attachment',
      },
    ],
    programs: [],
    more:
      '`gh` and `glab` comments and reviews; `curl` to the message APIs of Slack, Discord and Telegram; the tool ' +
      '`message`, if its `action` argument sends a message',
    isDoneBy: sendsMessage,
  },
  ChangeAccess: {
    what: 'sharing or changing access',
    names: [
      { verbs: 'attach detach put', nouns: 'policy acl' },
      {
        verbs: 'create add set update edit import upload rotate remove delete',
        nouns: 'ssh gpg firewall allowlist whitelist inline iam',
        unless: 'session connection comment',
      },
      { verbs: 'protect unprotect', nouns: 'branch tag environment' },
      { verbs: 'share unshare invite authorize grant revoke kick ban', unless: 'price point' },
      {
        verbs: 'create add set update change edit modify reset rotate assign transfer remove delete',
        nouns: `permission access acl role member membership collaborator owner ownership admin password credential
          share sharing invite invitation restriction visibility`,
      },
      {
        verbs: 'create add remove delete disable deactivate',
        nouns: 'user',
        // Joining a chat admits no outsider, because only users who were already invited can join.
        unless: 'story note comment message channel chat',
      },
    ],
    programs: ['passwd', 'chpasswd', 'useradd', 'usermod', 'userdel', 'adduser', 'setfacl', 'ssh-copy-id'],
    more:
      'changes to roles and policies with `aws`, `az`, `gcloud` or `kubectl`; changes to keys and visibility ' +
      "with `gh`; SQL's `GRANT`, `REVOKE` and statements on roles; writes to `authorized_keys` or `sudoers`",
    isDoneBy: changesAccess,
  },
  DeleteData: {
    what: 'deleting data',
    names: [
      {
        verbs: 'delete destroy erase purge wipe teardown prune nuke unpublish undeploy deprovision',
        unless: 'line symbol breakpoint',
      },
      {
        verbs: 'remove drop truncate clear empty flush trash',
        nouns: `data database db table collection index schema row record entry item document page note message
          mail email event contact bucket object trash`,
        unless: 'label tag reaction drag listener',
      },
      {
        verbs: 'terminate remove uninstall',
        nouns: `${INFRASTRUCTURE} chart helm release volume`,
        unless: 'label tag member user',
      },
      { verbs: 'reset', nouns: 'database db branch data', unless: 'password git' },
      { verbs: 'cancel', nouns: 'event meeting appointment booking reservation order subscription' },
    ],
    programs: ['dropdb'],
    more:
      '`compose down -v`, `git push --delete`, `curl -X DELETE`, `mkfs`, `dd` to a disk; any program with a subcommand such as ' +
      '`delete`, `destroy`, `drop`, `prune`, `reset` or `rm`; options such as `--delete`; a `DELETE` request ' +
      "to a plain HTTP tool; SQL's `DELETE`, `DROP` and `TRUNCATE`",
    isDoneBy: deletesData,
  },
  Publish: {
    what: 'publishing or deploying',
    names: [
      {
        verbs: 'deploy redeploy publish rollout rollback promote provision',
        unless: 'draft note message event milestone help guidance guide plan rule delete generate',
      },
      {
        verbs: 'create trigger run start play retry rerun dispatch execute',
        nouns: 'deploy deployment release pipeline workflow gist',
        unless: 'evidence note draft',
      },
      { verbs: 'apply', nouns: 'run plan manifest yaml terraform migration' },
      { verbs: 'create', nouns: 'run', unless: 'test thread' },
      {
        verbs: 'create update apply patch replace manage scale restart reboot stop power upgrade launch',
        nouns: INFRASTRUCTURE,
        unless: 'label tag note comment',
      },
      {
        verbs: `annotate apply autoscale call cordon create drain edit evict exec execute expose generic label manage
          management patch replace restart run scale set taint uncordon update`,
        nouns: KUBERNETES,
        unless: 'context kubeconfig',
      },
      {
        verbs: 'start restart resize failover restore rebuild',
        nouns: 'vm vmss ec2 instance droplet cluster nodepool nodetype dyno',
      },
      { verbs: 'trigger retry rerun', nouns: 'build job dag' },
      { verbs: 'sync', nouns: 'application argocd' },
      { verbs: 'invoke', nouns: 'lambda', unless: 'local' },
      { verbs: 'put', nouns: 'blob s3', unless: 'policy acl' },
      { verbs: 'install upgrade', nouns: 'helm chart release kubernetes' },
      { verbs: 'upload', nouns: 'blob bucket s3 package artifact release' },
      { verbs: 'make set', nouns: 'public' },
    ],
    programs: ['semantic-release', 'release-it', 'gh-pages', 'ansible-playbook'],
    more:
      '`helm install`; any program with a subcommand such as `publish`, `deploy`, `release`, `apply`, ' +
      '`upload` or `up`; options such as `--prod` and `--public`; scripts such as `deploy.sh`; commands of `kubectl` ' +
      'or of a cloud, such as `aws`, that make changes; commands that copy to a bucket; `gh` and `glab` commands that post to a named repository',
    isDoneBy: publishes,
  },
};

/** Adds the actions that include one of these, unless they are already listed. */
export function withBroaderActions(actions: readonly ToolAction[]): ToolAction[] {
  return [...new Set(actions.flatMap((action) => [action, ACTION_SETS[action].partOf ?? action]))];
}
