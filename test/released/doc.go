// Package released checks that the code still has everything that released
// versions had: the exported Go API, commands, flags, exit statuses, JSON fields
// of the commands and of the AdminServer, inventory keys, metrics, and files that
// later versions have to open.
// Commit 82bbaf7 and every later main count as released.
//
// testdata lists what released versions had, one item per line. The code may
// have more items, but not fewer. On main, or after a release,
//
//	make api-add
//
// adds new items. It never removes a line, and fails if an item is missing.
// There are no exceptions. Where the Go APIs of 82bbaf7 and bddf668 contradict
// each other, the list has that of bddf668, and CHANGELOG.md has the upgrade step.
//
// testdata/files holds files that released versions wrote. TestReleasedFiles and
// TestReleasedInstallation open them, and TestWriteFiles creates them with the
// binary of a release. The keys among them were made for these tests only.
// The folder migrated is copied from a host of test/hosts/migration, after zkctl migrate
// and a scheduled backup. TestReleasedBackupJob opens it, and so does
// TestReleasedRecord in pkg/install/internal/apache/migrate.
package released
