// Package templates renders every file that zkctl puts on a host besides itself:
//
//	ZooCfg.Render       zoo.cfg
//	MyID                myid
//	Unit.Render         the server's systemd unit
//	Purge.Service       the systemd unit of the purge
//	Purge.Timer         the timer that starts it
//	Purge.CronFile      the purge as a file of /etc/cron.d
//	Purge.CrontabLine   the purge as a line of a user's crontab
//	  .RootCrontabLine  the same for root's crontab, to run as the server's user
//	Backup              the same five for the scheduled backup
//	Boot.InitScript     /etc/init.d/NAME, for hosts without systemd
//	Boot.CronFile       the same as a @reboot line of /etc/cron.d
//	Boot.CrontabLine    the same as a @reboot line of a user's crontab
//	  .RootCrontabLine  the same for root's crontab, to run as the server's user
//	Boot.LocalBlock     the same as a block of rc.local
//	Profile.Render      /etc/profile.d/zkctl.sh
//
// A renderer depends only on its struct. It returns an error for values that the format does not support, and
// quotes all others. The same values always give the same bytes. The package accesses no files and can be used
// from several goroutines at once.
//
// It serves only zkctl's commands.
package templates
