// The schema of the `status` that Flyball writes into a policy.

const whole = (description: string): Schema => ({
  type: 'integer',
  format: 'int64',
  minimum: 0,
  description,
});

/** The schema of `status`. */
export const STATUS: Schema = {
  type: 'object',
  description: 'Whether the policy is active. Written by Flyball.',
  properties: {
    observedGeneration: whole('The metadata.generation that this status is about.'),
    revision: whole('Revision under which the policy was published to the sidecars.'),
    targets: {
      type: 'object',
      description: 'The pods that the policy selects.',
      properties: {
        pods: whole('Pods that are selected and running.'),
        injected: whole('Selected pods that have a sidecar.'),
        enforcing: whole('Selected pods whose sidecar enforces this revision.'),
      },
    },
    conditions: {
      type: 'array',
      description: 'Accepted, Published, Enforced, and Ready, which summarizes the other three.',
      'x-kubernetes-list-type': 'map',
      'x-kubernetes-list-map-keys': ['type'],
      items: {
        type: 'object',
        required: ['type', 'status', 'lastTransitionTime', 'reason', 'message'],
        properties: {
          type: {
            type: 'string',
            description: 'What the condition is about.',
            maxLength: 316,
            pattern:
              '^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$',
          },
          status: {
            type: 'string',
            enum: ['True', 'False', 'Unknown'],
            description: 'Whether the condition is met.',
          },
          observedGeneration: whole('The metadata.generation that the condition is about.'),
          lastTransitionTime: {
            type: 'string',
            format: 'date-time',
            description: 'When the status last changed.',
          },
          reason: {
            type: 'string',
            description: 'The cause of the status, as one word for programs.',
            minLength: 1,
            maxLength: 1024,
            pattern: '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$',
          },
          message: {
            type: 'string',
            maxLength: 32_768,
            description: 'The cause of the status, as a sentence for people.',
          },
        },
      },
    },
  },
};

/** A part of a CustomResourceDefinition. */
export type Schema = Readonly<Record<string, unknown>>;
