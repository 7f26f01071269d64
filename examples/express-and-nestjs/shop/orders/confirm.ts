import { createTransport } from 'nodemailer'

export interface Confirmation {
  to: string
  order: number
}

const mails = createTransport(process.env.SMTP_URL)

export async function confirm(sent: Confirmation, { key }: { key: string }) {
  await mails.sendMail({
    from: 'shop@example.com',
    to: sent.to,
    subject: `Your order ${sent.order}`,
    text: 'Thank you.',
    messageId: `<${key}@example.com>`,
  })
}
