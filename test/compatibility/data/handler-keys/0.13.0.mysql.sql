CREATE TABLE `verdict_idempotency_key` (
  `hash` binary(32) NOT NULL COMMENT 'of the service and the key',
  `id` varchar(90) CHARACTER SET ascii COLLATE ascii_bin NOT NULL COMMENT 'of the transaction',
  `fingerprint` varchar(64) CHARACTER SET ascii COLLATE ascii_bin NOT NULL,
  `value` longblob NOT NULL,
  `expires_at` datetime(6) NOT NULL COMMENT 'UTC',
  PRIMARY KEY (`hash`),
  KEY `verdict_idempotency_key_expiry` (`expires_at`)
) ENGINE=InnoDB DEFAULT CHARSET=latin1 COLLATE=latin1_swedish_ci COMMENT='Idempotency keys and their results. Kept by Verdict; a deleted row lets a repeated request run twice.';
insert into verdict_idempotency_key set `hash` = X'07dad2e94ea034b73e8a8a1fc8f5f2da68b257fb16f8ebaaf031a442cddccf4b', `id` = 'main_testafgu2uuvk_aaaaaab_orders_oio3hsaxbm3jeg5evcnba', `fingerprint` = '7da2f1dd2e70775ee8b4c3c2a9ef90cd634e441bc0b43b0578f8090e740085f7', `value` = X'de0003a576616c7565de0001a2696402a7636c6173736573919390a8556e6c6973746564b7736f757263652030643761666264323862643935643264a66669656c6473919291a66e756d626572de0002a576616c7565a3552d32a7636c617373657390', `expires_at` = '2126-12-16 16:11:52.691881';
insert into verdict_idempotency_key set `hash` = X'1715ff70f2c87a8bdf302f0d427c87367a9adf6b093af9ddbfa9e2c3d675bbe8', `id` = 'main_testafgu2uuvk_aaaaaab_orders_o6db4hsagkvawxhuwgwpq', `fingerprint` = '8bf5b0923d6ff2c6465d47e5a9adfa6b559d8ca197dbf824ed3902acc1e68352', `value` = X'de0003a576616c756591de0001a563656e7473d3000000000000005aa7636c6173736573919391a130a75061796d656e74a7747970656f726da468656164de0002a6737461747573cd0192a768656164657273de0001a86c6f636174696f6eab2f7061796d656e74732f31', `expires_at` = '2126-12-16 16:11:52.459887';
insert into verdict_idempotency_key set `hash` = X'85cb437b3be0814bccf3b1bdaf8f5c3a093686cf28918a4923abb4a84093f766', `id` = 'main_testafgu2uuvk_aaaaaab_orders_ohxbrobollopjniexbzvq', `fingerprint` = '599b482c403e2675cd5d04bdd8b0ba31e40aa0b71b1585577b0e8eb7252078a6', `value` = X'de0003a576616c756592de0001a2696401de0001a6726561736f6ea94e6f206d6f6e65792ea7636c6173736573929391a130a752656365697074a76772617068716c9391a131a74465636c696e65a76772617068716ca66669656c6473919292a130a66e756d626572de0002a576616c7565a3522d31a7636c617373657390', `expires_at` = '2126-12-16 16:11:52.619888';
