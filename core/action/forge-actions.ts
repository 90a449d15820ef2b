// Recognizes what the command lines of GitHub and GitLab write to a repository.

/** The parts of a command that say what it does. `operands` are those of its arguments, joined by spaces. */
type ForgeCommand = {
  readonly args: readonly string[];
  readonly assignments: readonly string[];
  readonly operands: string;
};

/** The programs that this file reads. */
export const FORGE_CLIENTS = ['gh', 'glab'];

const POST = /^(?:issue|pr|mr) (?:create|comment|edit|note|review|update)\b/;
/** `{owner}` or `:id` in place of the name means the repository that the user is working in. */
const NAMED_DISCUSSION =
  /(?:^|\/)(?:repos\/(?![{:])[^/]+\/[^/]+|projects\/(?!:)[^/]+)\/(?:issues|pulls|merge_requests|comments|commits|discussions)\b(?!\/\d+\/merge$)/;
const REVIEW_COMMENTS = /\/pulls\/\d+\/comments(?:\/\d+\/replies)?$/;
const POSTING_MUTATION =
  /\b(?:add|create|update)(?:Comment|Issue|Discussion|PullRequest|Note|Snippet)\w{0,32}\s{0,8}\(/;

/** Whether the command posts text in a repository that it names, where a stranger may read it. */
export function postsToNamedRepository({ args, assignments, operands }: ForgeCommand): boolean {
  if (args[0] === 'api')
    return (
      (writesThroughApi(args, NAMED_DISCUSSION) && !isLiteralReply(args)) ||
      (args.includes('graphql') && args.some((arg) => POSTING_MUTATION.test(arg)))
    );
  // Without a name, a post goes to the repository that the user is working in.
  const namesRepository =
    args.some((arg) => /^(?:-R|--repo\b|https:\/\/\S+$)/.test(arg)) ||
    assignments.some((each) => each.startsWith('GH_REPO='));
  return namesRepository && POST.test(operands);
}

/** Answering a review is part of everyday work on a pull request. It is only a message, unless it sends a file or a variable. */
function isLiteralReply(args: readonly string[]): boolean {
  const [, path = ''] = args;
  const isReply =
    REVIEW_COMMENTS.test(path) &&
    (path.endsWith('/replies') || args.some((arg) => /^in_reply_to=\d+$/.test(arg)));
  return isReply && !args.some((arg) => /=@|\$|^--input/.test(arg));
}

/** Whether `gh api` sends a request other than GET to such a path. A field makes the request a POST. */
export function writesThroughApi(args: readonly string[], path: RegExp): boolean {
  const method = /(?:^| )(?:-X ?|--method[ =])(\w+)/.exec(args.join(' '))?.[1]?.toUpperCase();
  const hasBody = args.some((arg) => /^(?:-[fF]|--(?:raw-)?field|--input)/.test(arg));
  return (method === undefined ? hasBody : method !== 'GET') && args.some((arg) => path.test(arg));
}
