import { createTransport } from 'nodemailer'
import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'
import { source } from './data-source.js'

const mails = createTransport(process.env.SMTP_URL)

export const orders = defineParticipant({
  name: 'orders',
  resource: postgres(source, { strict: true }),
  operations: {
    async confirm({ to, order }: { to: string; order: number }, { key }) {
      await mails.sendMail({
        from: 'shop@example.com',
        to,
        subject: `Your order ${order}`,
        text: 'Thank you.',
        messageId: `<${key}@example.com>`,
      })
    },
  },
})
