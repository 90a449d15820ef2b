import { expect, it } from 'vitest';
import { actionsOfCall } from '../../../core/action/call-actions.ts';
import { fromModel } from './tool-calls.ts';

const actionsOf = (command: string) => actionsOfCall(fromModel('Bash', { command }));
const linesOf = (text: string) => text.split('\n').map((line) => line.trim());

it.each(
  linesOf(`yarn publish --dry-run --non-interactive
    anytool publish --dry-run
    npx changeset publish --dry-run
    ./deploy.sh --dry-run
    pnpm release --dry-run
    npm publish --dry-run false
    npm publish --dry-run --no-dry
    npm publish --dryrun
    npm publish --what-if
    npm deprecate a old --dry-run
    ansible-playbook site.yml -e --check
    kubectl -n auth delete pod can-i
    dropdb help`),
)('does not take %j for a dry run', (line) => expect(actionsOf(line)).not.toEqual([]));

it.each(
  linesOf(`npm publish --dry-run
    pnpm -r publish --dry-run --no-git-checks
    cargo publish --dry-run
    npx wrangler deploy --dry-run
    aws s3 rm s3://a --recursive --dryrun
    aws iam create-user help
    az deployment group create --what-if
    helm uninstall a --dry-run
    helm help uninstall a
    kubectl auth can-i create roles
    kubectl -n a auth can-i patch rolebindings
    terraform destroy -help
    pulumi destroy --preview-only
    ansible-playbook site.yml --check
    make -n deploy`),
)('finds no action in the preview or question %j', (line) => expect(actionsOf(line)).toEqual([]));
