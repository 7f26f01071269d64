// Lets a message handler reply with the status and message of an exception.
import { Catch, HttpException, type RpcExceptionFilter } from '@nestjs/common'
import { throwError } from 'rxjs'

@Catch(HttpException)
export class HttpExceptionFilter implements RpcExceptionFilter {
  catch(exception: HttpException) {
    return throwError(() => exception.getResponse())
  }
}
