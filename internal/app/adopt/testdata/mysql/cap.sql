-- `cap.published`
create table `cap.published` (`Id` bigint not null, `Version` varchar(20), `Name` varchar(200) not null, `Content` longtext, `Retries` int, `Added` datetime not null, `ExpiresAt` datetime, `StatusName` varchar(40) not null, primary key (`Id`), key `IX_ExpiresAt` (`ExpiresAt`));
