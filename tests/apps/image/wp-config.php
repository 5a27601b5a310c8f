<?php
foreach (['DB_HOST', 'DB_NAME', 'DB_USER'] as $name)
    define($name, getenv("WORDPRESS_$name"));
define('DB_PASSWORD', trim(file_get_contents(getenv('WORDPRESS_DB_PASSWORD_FILE'))));
$table_prefix = 'wp_';
$_SERVER['HTTPS'] = 'on';

// WordPress would look for updates, announce each post, and send mail.
define('DISABLE_WP_CRON', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
require_once ABSPATH . 'wp-includes/plugin.php';
add_filter('pre_http_request', fn() => new WP_Error('blocked', 'The test makes no outgoing requests.'));
add_filter('pre_wp_mail', fn() => false);

// Each request of the client logs in, which would take half of a core.
add_filter('wp_hash_password_options', fn() => ['cost' => 4]);

require_once ABSPATH . 'wp-settings.php';
